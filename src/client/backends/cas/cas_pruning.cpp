#include "client/backends/cas/cas_pruning.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/digest.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

// One removal takes these steps, and stops at the first one that loses a race:
//
//  1. Read the lock and its registry shard.
//  2. Mark the lock as unregistered, so that its next grant must write the shard first.
//  3. Replace its entry by a higher floor. This fails if the shard has changed since step 1.
//  4. Delete the key.
class CasRemoval : public std::enable_shared_from_this<CasRemoval> {
 public:
  CasRemoval(const CasPlace& place, RemoveRecords step, Link::ToldHandler handler)
      : place_(place),
        root_(*place.catalog.root()),
        step_(std::move(step)),
        handler_(std::move(handler)) {}

  void next() {
    if (reply_.numbers.size() == step_.locks.size()) {
      handler_(reply_);
      return;
    }
    const RemoveRecords::Lock& planned = step_.locks[reply_.numbers.size()];
    key_ = std::string(kCasLockPrefix) + planned.name;
    registry_ = registry_place(sha256_hex(planned.name));
    place_.store.read(key_, [self = shared_from_this(), &planned](const Result<CasRead>& seen) {
      self->on_read(seen, planned.accepted);
    });
  }

 private:
  template <class Then>
  auto if_done(Then then) {
    return [self = shared_from_this(), then](const auto& result) {
      if (!result) {
        self->handler_(self->place_.fault_of(result.error()));
      } else if (*result) {
        then(**result);
      } else {
        self->report(false);
      }
    };
  }

  void report(bool removed) {
    reply_.numbers.push_back(removed ? 1 : 0);
    next();
  }

  void on_read(const Result<CasRead>& seen, const Ballot& planned) {
    if (!seen) {
      handler_(place_.fault_of(seen.error()));
      return;
    }
    // A placeholder has no state. If a client is still creating the lock, it starts over.
    if (seen->text == kPlaceholderText) {
      remove(seen->version);
      return;
    }
    auto stored = parse_stored_lock(seen->text);
    if (!stored || stored->generation > root_.generation) {
      report(false);
      return;
    }
    lock_ = lock_in(root_, std::move(*stored));
    if (lock_.durable.accepted != planned || !is_disposable(lock_.durable.value) ||
        !lock_.queue.empty()) {
      report(false);
      return;
    }
    place_.catalog.read_shard(root_, registry_.key,
                              if_done([this, version = seen->version](const auto& shard) {
                                shard_ = shard;
                                unregister(version);
                              }));
  }

  void unregister(const std::string& version) {
    lock_.registered = kBeingPruned;
    ++lock_.serial;
    place_.store.write({key_, version, root_.timeline, stored_lock_text(lock_)},
                       if_done([this](const std::string& marked) { raise_floor(marked); }));
  }

  void raise_floor(const std::string& version) {
    unregister_lock(shard_.content, registry_.entry, lock_.durable.value->count);
    place_.catalog.write_shard(root_, registry_.key, shard_,
                               if_done([this, version](const std::string&) { remove(version); }));
  }

  void remove(const std::string& version) {
    place_.store.write({key_, version, root_.timeline, std::nullopt},
                       if_done([this](const std::string&) { report(true); }));
  }

  const CasPlace& place_;
  const CasRoot root_;
  const RemoveRecords step_;
  const Link::ToldHandler handler_;
  PruneReply reply_;
  std::string key_;
  RegistryPlace registry_;
  StoredLock lock_;
  CasCatalog::Shard shard_;
};

}  // namespace

void remove_cas_locks(const CasPlace& place, RemoveRecords step, Link::ToldHandler handler) {
  place.catalog.refresh(
      CasCatalog::Use::write, place.runtime.steady_now(),
      [&place, step = std::move(step), handler = std::move(handler)](const Result<void>& done) {
        if (done) {
          std::make_shared<CasRemoval>(place, step, handler)->next();
        } else {
          handler(place.fault_of(done.error()));
        }
      });
}

}  // namespace dexlock
