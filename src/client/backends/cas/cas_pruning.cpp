#include "client/backends/cas/cas_pruning.hpp"

#include <algorithm>
#include <utility>

#include "base/try.hpp"
#include "client/backends/cas/rules/recovery.hpp"

namespace dexlock {
namespace {

// Takes each step for all locks before the next one. A lock drops out when it loses a race.
class CasRemoval {
 public:
  CasRemoval(BlockingCas& store, CasRoot root) : store_(store), root_(std::move(root)) {}

  Result<std::size_t> run(const RemoveRecords& plan) {
    TRY(read_locks(plan));
    TRY(read_shards());
    TRY(read_own_keys());
    TRY(write_each([this](const Lock& lock) {
      return CasWrite{lock.key, lock.version, root_.lineage, lock.marked_text};
    }));
    for (auto& [key, shard] : shards_) {
      TRY(unregister(std::move(shard)));
    }
    TRY(write_each([this](const Lock& lock) {
      return CasWrite{lock.own_version.empty() ? "" : lock.place.own_key, lock.own_version,
                      root_.lineage, std::nullopt};
    }));
    for (const Lock& lock : locks_) {
      deletions_.push_back({lock.key, lock.version, root_.lineage, std::nullopt});
    }
    TRY_ASSIGN(const auto deleted, store_.write_all(deletions_));
    const auto succeeded = [](const CasWritten& written) { return written.has_value(); };
    return static_cast<std::size_t>(std::ranges::count_if(deleted, succeeded));
  }

 private:
  struct Lock {
    std::string key;
    std::string version;
    RegistryPlace place;
    std::string marked_text;  // With this text, the lock's next grant must register first.
    std::uint64_t count = 0;  // The floor must reach this.
    LockBounds entry = {};    // The shard had this entry before the lock was marked.
    std::string own_version = {};
    bool is_kept = false;
  };

  Result<void> read_locks(const RemoveRecords& plan) {
    std::vector<std::string> keys;
    keys.reserve(plan.locks.size());
    for (const RemoveRecords::Lock& planned : plan.locks) {
      keys.push_back(std::string(kCasLockPrefix) + planned.name);
    }
    TRY_ASSIGN(const auto values, store_.read_all(keys));
    for (std::size_t at = 0; at < keys.size(); ++at) {
      // A placeholder has no state. If a client is still creating the lock, it starts over.
      if (values[at].text == kPlaceholderText) {
        deletions_.push_back({keys[at], values[at].version, root_.lineage, std::nullopt});
      }
      auto stored = parse_stored_lock(values[at].text);
      if (!stored || stored->generation > root_.generation) {
        continue;
      }
      StoredLock lock = lock_in(root_, std::move(*stored));
      if (lock.durable.accepted == plan.locks[at].accepted && is_disposable(lock.durable.value) &&
          lock.queue.empty()) {
        lock.registered = kBeingPruned;
        ++lock.serial;
        locks_.push_back({keys[at], values[at].version, registry_place_of_lock(plan.locks[at].name),
                          stored_lock_text(lock), lock.durable.value->count});
      }
    }
    return {};
  }

  Result<void> read_shards() {
    for (Lock& lock : locks_) {
      if (!shards_.contains(lock.place.key)) {
        TRY_ASSIGN(auto shard, store_.read_shard(root_, lock.place.key));
        if (!shard) {
          locks_.clear();  // The store is in a later generation, so the plan is outdated.
          return {};
        }
        shards_.emplace(lock.place.key, std::move(*shard));
      }
      lock.entry = bounds_in(shards_.at(lock.place.key).content, lock.place.entry);
    }
    return {};
  }

  Result<void> read_own_keys() {
    std::vector<Lock*> upgraded;
    std::vector<std::string> keys;
    for (Lock& lock : locks_) {
      if (shards_.at(lock.place.key).content.is_closed) {
        upgraded.push_back(&lock);
        keys.push_back(lock.place.own_key);
      }
    }
    TRY_ASSIGN(const auto values, store_.read_all(keys));
    for (std::size_t at = 0; at < keys.size(); ++at) {
      Lock& lock = *upgraded[at];
      lock.own_version = values[at].version;
      if (const auto own = parse_shard(values[at].text);
          own && own->generation <= root_.generation) {
        lock.count = std::max(lock.count, bounds_in(shard_in(root_, *own), lock.place.entry).count);
      } else {
        lock.is_kept = !lock.own_version.empty();
      }
    }
    std::erase_if(locks_, std::mem_fn(&Lock::is_kept));
    return {};
  }

  // A lock needs no write if `change_of` returns an empty key.
  Result<void> write_each(const std::function<CasWrite(const Lock&)>& change_of) {
    std::vector<Lock*> written;
    std::vector<CasWrite> changes;
    for (Lock& lock : locks_) {
      if (CasWrite change = change_of(lock); !change.key.empty()) {
        written.push_back(&lock);
        changes.push_back(std::move(change));
      }
    }
    TRY_ASSIGN(const auto versions, store_.write_all(changes));
    for (std::size_t at = 0; at < changes.size(); ++at) {
      written[at]->is_kept = !versions[at];
      if (versions[at] && changes[at].key == written[at]->key) {
        written[at]->version = *versions[at];
      }
    }
    std::erase_if(locks_, std::mem_fn(&Lock::is_kept));
    return {};
  }

  // Other locks may have changed the shard. Each registration raises its entry until the tokens are
  // used up, so an unchanged entry proves that this lock has not registered here since.
  Result<void> unregister(CasCatalog::Shard shard) {
    const auto is_here = [key = shard.key](const Lock& lock) { return lock.place.key == key; };
    if (std::ranges::none_of(locks_, is_here)) {
      return {};
    }
    const auto change = [&](RegistryShard& content) {
      for (Lock& lock : locks_) {
        if (is_here(lock)) {
          lock.is_kept = bounds_in(content, lock.place.entry) != lock.entry ||
                         lock.entry.count == kTokenCountMax;
          if (!lock.is_kept) {
            unregister_lock(content, lock.place.entry, lock.count);
          }
        }
      }
    };
    TRY_ASSIGN(const bool is_written, store_.change_shard(root_, std::move(shard), change));
    std::erase_if(locks_,
                  [&](const Lock& lock) { return is_here(lock) && (lock.is_kept || !is_written); });
    return {};
  }

  BlockingCas& store_;
  const CasRoot root_;
  std::vector<Lock> locks_;
  std::map<std::string, CasCatalog::Shard> shards_;
  std::vector<CasWrite> deletions_;
};

}  // namespace

Result<std::size_t> remove_cas_locks(BlockingCas& store, const RemoveRecords& plan) {
  TRY_ASSIGN(auto root, store.root_for_writing());
  return CasRemoval(store, std::move(root)).run(plan);
}

}  // namespace dexlock
