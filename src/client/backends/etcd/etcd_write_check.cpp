#include "client/backends/etcd/etcd_write_check.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/backends/etcd/rules/etcd_sight.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kEtcdCheckLease{5};

// No write has a condition, so any number of clients can run or repeat the check concurrently.
class EtcdWriteCheck : public std::enable_shared_from_this<EtcdWriteCheck> {
 public:
  EtcdWriteCheck(Runtime& runtime, EtcdCalls& calls, EtcdSaid said, bool has_group,
                 Link::ToldHandler handler)
      : runtime_(runtime),
        calls_(calls),
        said_(std::move(said)),
        has_group_(has_group),
        handler_(std::move(handler)) {}

  void start() {
    const auto life = kEtcdCheckLease + ReplyDelay::kTolerance * calls_.delay();
    calls_.grant(0, std::chrono::floor<std::chrono::seconds>(life).count(), until_,
                 [self = shared_from_this()](const auto& lease) {
                   lease ? self->write(*lease) : self->on_trouble(lease.error());
                 });
  }

 private:
  [[nodiscard]] std::vector<std::string> written_keys() const {
    return {keys_.record(), keys_.beat(0), keys_.ticket("0"), keys_.mark(), keys_.origin(0)};
  }

  void write(std::int64_t lease) {
    EtcdTxn txn;
    for (const std::string& key : written_keys()) {
      txn.puts.push_back({.key = key, .value = "write check", .lease = lease});
    }
    txn.ranges = sight_ranges(keys_);
    run(std::move(txn), [this, sent = runtime_.steady_now()] {
      took_.time = runtime_.steady_now() - sent;
      remove();
    });
  }

  void remove() {
    EtcdTxn txn;
    for (const std::string& key : written_keys()) {
      txn.deletes.push_back({.key = key});
    }
    run(std::move(txn), [this] { has_group_ ? handler_(took_) : check_group_permission(); });
  }

  // These conditions contradict each other, but etcd checks permissions before conditions.
  void check_group_permission() {
    const std::string key = said_.prefix + "group";
    EtcdTxn txn;
    txn.compares = {{.key = key, .revision = 0}, {.key = key, .present = true}};
    txn.puts.push_back({.key = key, .value = ""});
    run(std::move(txn), [this] { handler_(took_); });
  }

  void run(EtcdTxn txn, std::function<void()> then) {
    calls_.transact(std::move(txn), until_,
                    [self = shared_from_this(), then = std::move(then)](const auto& outcome) {
                      outcome ? then() : self->on_trouble(outcome.error());
                    });
  }

  void on_trouble(const EtcdTrouble& trouble) {
    const bool may_pass =
        trouble.kind == EtcdTrouble::Kind::unknown || trouble.kind == EtcdTrouble::Kind::no_lease;
    if (may_pass && !calls_.is_past(until_)) {
      calls_.later([self = shared_from_this()] { self->start(); });
    } else {
      handler_(fault_of(trouble, said_));
    }
  }

  Runtime& runtime_;
  EtcdCalls& calls_;
  EtcdSaid said_;
  bool has_group_;
  Link::ToldHandler handler_;
  EtcdKeys keys_{said_.prefix, "#check"};
  SteadyTime until_ = runtime_.steady_now() + kEtcdAskLimit;
  CommitTook took_;
};

}  // namespace

void check_etcd_writing(Runtime& runtime, EtcdCalls& calls, EtcdSaid said, bool has_group,
                        Link::ToldHandler handler) {
  std::make_shared<EtcdWriteCheck>(runtime, calls, std::move(said), has_group, std::move(handler))
      ->start();
}

}  // namespace dexlock
