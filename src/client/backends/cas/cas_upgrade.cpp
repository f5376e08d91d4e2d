#include "client/backends/cas/cas_upgrade.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/try.hpp"
#include "client/backends/cas/rules/moved_mark.hpp"
#include "client/backends/cas/rules/recovery.hpp"

namespace dexlock {
namespace {

std::unexpected<Error> upgrade_interrupted() {
  return fail(Errc::store_busy,
              "the upgrade has not finished, because of a failover, a second upgrade or too many "
              "new lock names; run the command again");
}

// Closes the shards, and moves their entries. Each write is safe while clients use the locks.
class RegistryConversion {
 public:
  RegistryConversion(BlockingCas& store, CasRoot root) : store_(store), root_(std::move(root)) {}

  // Returns false if there was nothing to do.
  Result<bool> run() {
    for (const std::string& key : shard_keys()) {
      TRY(close(key));
    }
    TRY_ASSIGN(const auto names, store_.names(kCasLockPrefix));
    std::map<std::string, std::vector<RegistryPlace>> by_shard;
    for (const std::string& name : names) {
      if (RegistryPlace at = registry_place_of_lock(name);
          shards_.at(at.key).content.entries.contains(at.entry)) {
        by_shard[at.key].push_back(std::move(at));
      }
    }
    for (auto& [key, places] : by_shard) {
      TRY(move_entries(key, std::move(places)));
    }
    return has_written_;
  }

 private:
  Result<CasCatalog::Shard> read(const std::string& key) {
    TRY_ASSIGN(auto shard, store_.read_shard(root_, key));
    return shard ? Result<CasCatalog::Shard>(std::move(*shard)) : upgrade_interrupted();
  }

  Result<void> change(const CasCatalog::Shard& shard,
                      const std::function<void(RegistryShard&)>& how) {
    has_written_ = true;
    TRY_ASSIGN(const bool is_written, store_.change_shard(root_, shard, how));
    return is_written ? Result<void>() : upgrade_interrupted();
  }

  Result<void> close(const std::string& key) {
    TRY_ASSIGN(auto shard, read(key));
    if (!shard.content.is_closed) {
      TRY(change(shard, [](RegistryShard& content) { content.is_closed = true; }));
      TRY_ASSIGN(shard, read(key));
    }
    shards_.emplace(key, std::move(shard));
    return {};
  }

  // An entry leaves the shard only after a read has shown it, or a later one, under its own key.
  // Otherwise it stays in force where it is. A copy can revive an entry that prune has just
  // removed, so this reads the shard again, and copies no moved mark.
  Result<void> move_entries(const std::string& key, std::vector<RegistryPlace> places) {
    TRY_ASSIGN(const auto shard, read(key));
    std::erase_if(places, [&content = shard.content](const RegistryPlace& at) {
      return !content.entries.contains(at.entry) || moved_gate(content, at.entry);
    });
    TRY_ASSIGN(const auto before, read_own_keys(shard.content, places));
    TRY(store_.write_all(before.creations));
    TRY_ASSIGN(const auto after, read_own_keys(shard.content, places));
    if (after.moved.empty()) {
      return {};
    }
    return change(shard, [&after](RegistryShard& content) {
      for (const std::string& entry : after.moved) {
        content.entries.erase(entry);
      }
    });
  }

  struct OwnKeys {
    std::vector<CasWrite> creations;
    std::vector<std::string> moved;
  };

  Result<OwnKeys> read_own_keys(const RegistryShard& shard,
                                const std::vector<RegistryPlace>& places) {
    std::vector<std::string> keys(places.size());
    std::ranges::transform(places, keys.begin(), &RegistryPlace::own_key);
    TRY_ASSIGN(const auto values, store_.read_all(keys));
    OwnKeys found;
    for (std::size_t at = 0; at < places.size(); ++at) {
      const std::string& entry = places[at].entry;
      const auto own = parse_shard(values[at].text);
      if (values[at].version.empty()) {
        found.creations.push_back({keys[at], "", root_.lineage,
                                   shard_text(own_registry(shard, shard_in(root_, {}), entry))});
      } else if (own &&
                 bounds_in(shard_in(root_, *own), entry).count >= bounds_in(shard, entry).count) {
        found.moved.push_back(entry);
      }
    }
    return found;
  }

  BlockingCas& store_;
  const CasRoot root_;
  std::map<std::string, CasCatalog::Shard> shards_;
  bool has_written_ = false;
};

// The registry covers every holder, even one whose key was deleted, but not the waiters.
Result<std::chrono::milliseconds> longest_registered_span(BlockingCas& store) {
  std::chrono::milliseconds longest{};
  const auto note_shard = [&longest](const RegistryShard& shard) {
    for (const LockBounds& bounds : shard.entries | std::views::values) {
      longest = is_moved_mark(bounds.longest) ? longest : std::max(longest, bounds.longest);
    }
  };
  // A ticket can become a holder during the search, so the locks are read first.
  TRY(store.visit(kCasLockPrefix, [&longest](const std::string&, const CasRead& seen) {
    longest = std::max(longest, longest_span(parse_stored_lock(seen.text).value_or(StoredLock{})));
  }));
  TRY_ASSIGN(const auto shards, store.stored_shards());
  std::ranges::for_each(shards | std::views::values, note_shard);
  TRY(store.visit(kCasEntryPrefix, [&note_shard](const std::string&, const CasRead& seen) {
    note_shard(parse_shard(seen.text).value_or(RegistryShard{}));
  }));
  return longest;
}

// From the first write on, clients record their own spans. The search adds those of earlier leases.
Result<void> record_spans_in_use(BlockingCas& store) {
  Runtime& runtime = store.runtime();
  const std::string id(runtime.new_client_id().text);
  TRY_ASSIGN(CasRoot root, store.change_root([id](CasRoot& next) {
    if (!is_upgraded(next)) {
      next.upgrade = id;
      next.spans = next.spans.value_or(SpansInUse{});
    }
  }));
  // A client reads the root again before it forms a group.
  TRY(store.pause(root.active ? kCachedRootsExpire : std::chrono::seconds(0)));
  TRY_ASSIGN(const auto longest, longest_registered_span(store));
  TRY_ASSIGN(root, store.change_root([id, longest, now = stored_wall_time(runtime)](CasRoot& next) {
    if (next.upgrade == id) {
      next.upgrade = kUpgradeDecided;
      next.spans = {.longest = std::max(next.spans->longest, longest), .raised_at = now};
    }
  }));
  return is_upgraded(root) ? Result<void>() : upgrade_interrupted();
}

}  // namespace

Result<StoreUpgrade> upgrade_cas_table(BlockingCas& store) {
  TRY_ASSIGN(const auto root, store.root_for_writing());
  TRY(store.await_standbys());
  TRY_ASSIGN(const bool has_converted, RegistryConversion(store, root).run());
  if (!is_upgraded(root)) {
    TRY(record_spans_in_use(store));
  }
  TRY_ASSIGN(std::string new_name, store.move_table());
  // This write also replicates those of an earlier command whose commit was not confirmed.
  TRY(store.store_root([](CasRoot&) {}));
  TRY_ASSIGN(const auto standbys, store.replication());
  return StoreUpgrade{.has_changed = has_converted || !is_upgraded(root),
                      .has_hidden_standbys = standbys == CasStore::Replication::unknown,
                      .moved_to = std::move(new_name)};
}

bool are_all_closed(const std::map<std::string, RegistryShard>& shards) {
  return std::cmp_equal(
      std::ranges::count_if(shards, [](const auto& one) { return one.second.is_closed; }),
      kShardDigits.size());
}

}  // namespace dexlock
