#include "client/backends/cas/cas_write_check.hpp"

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace dexlock {
namespace {

constexpr const char* kCasCheckKey = "check";
// The stores check permissions before versions. After this many lost races, a check therefore
// knows that it may write, and that the writes of the other checks are being committed.
constexpr int kCasCheckRounds = 5;
// Names are spread evenly, so no shard is full while another one has fewer entries than this.
constexpr std::size_t kShardNearlyFull = kShardEntriesMax / 5 * 4;

class CasWriteCheck : public std::enable_shared_from_this<CasWriteCheck> {
 public:
  CasWriteCheck(const CasPlace& place, CasStore::Handler<CommitTook> handler)
      : place_(place), handler_(std::move(handler)) {}

  void start() {
    if (place_.catalog.root()) {
      check_room(kShardDigits);
      return;
    }
    place_.store.check_table(step<bool>([this](bool exists) { exists ? read() : finish(took_); }));
  }

 private:
  template <class T, class Then>
  CasStore::Handler<T> step(Then then) {
    return [self = shared_from_this(), then](const Result<T>& result) {
      result ? then(*result) : self->finish(std::unexpected(result.error()));
    };
  }

  void check_room(std::string_view shards) {
    const auto on_shard = [this, shards](const std::optional<CasCatalog::Shard>& shard) {
      const std::size_t names =
          shard && !shard->content.is_closed ? shard->content.entries.size() : 0;
      if (names >= kShardEntriesMax) {
        finish(std::unexpected(full_registry_error(place_.store.takes_batches())));
      } else {
        names < kShardNearlyFull || shards.size() == 1 ? read() : check_room(shards.substr(1));
      }
    };
    place_.catalog.read_shard(*place_.catalog.root(), registry_place(shards).key,
                              step<std::optional<CasCatalog::Shard>>(on_shard));
  }

  void read() {
    place_.store.read(kCasCheckKey, step<CasRead>([this](const CasRead& seen) { on_read(seen); }));
  }

  void on_read(const CasRead& seen) {
    const bool update_was_ignored =
        !seen.version.empty() && seen.version == key_.version && seen.lineage == key_.lineage;
    key_ = seen;
    if (update_was_ignored) {
      finish(fail(Errc::not_permitted,
                  "an update had no effect; check for a policy that restricts this user's writes"));
    } else if (++rounds_ > kCasCheckRounds) {
      finish(took_);
    } else {
      create();
    }
  }

  // If the key exists, this loses, but it still tests the permission and any quota.
  void create() {
    write({}, [this](bool) { key_.version.empty() ? read() : update(); });
  }

  void update() {
    write(key_.version, [this](bool is_written) { is_written ? finish(took_) : read(); });
  }

  // Each text is new, because Kubernetes does not store an update that changes nothing.
  void write(const std::string& version, const std::function<void(bool)>& then) {
    const SteadyTime began = place_.runtime.steady_now();
    place_.store.write({kCasCheckKey, version, key_.lineage,
                        "dex-lock-check-1 " + std::to_string(place_.runtime.random_number())},
                       step<CasWritten>([this, began, then](const CasWritten& written) {
                         took_.time = place_.runtime.steady_now() - began;
                         key_.version = written.value_or(key_.version);
                         then(written.has_value());
                       }));
  }

  // The result of the deletion does not count, because locking deletes nothing.
  void finish(const Result<CommitTook>& verdict) {
    if (key_.version.empty() || (!verdict && verdict.error().code == Errc::no_quorum)) {
      handler_(verdict);
      return;
    }
    place_.store.write(
        {kCasCheckKey, key_.version, key_.lineage, std::nullopt},
        [handler = handler_, verdict](const Result<CasWritten>&) { handler(verdict); });
  }

  const CasPlace& place_;
  const CasStore::Handler<CommitTook> handler_;
  CasRead key_;
  CommitTook took_;
  int rounds_ = 0;
};

}  // namespace

void check_cas_writing(const CasPlace& place, CasStore::Handler<CommitTook> handler) {
  std::make_shared<CasWriteCheck>(place, std::move(handler))->start();
}

}  // namespace dexlock
