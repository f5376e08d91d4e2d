#include "client/backends/cas/cas_upgrade.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "base/try.hpp"
#include "client/backends/cas/rules/moved_mark.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

// A hold stands in the way if two searches, this far apart, both find it.
constexpr std::chrono::seconds kHoldSearchPause{1};
// A holder counts as dead once it has been silent for its span and this margin for wall clocks.
constexpr std::chrono::minutes kDeadHolderMargin{1};

// Each hold has the name of its lock, and its token or the key of its renewed reservation.
using HoldSet = std::set<std::pair<std::string, std::string>>;

std::unexpected<Error> upgrade_interrupted() {
  return fail(Errc::store_busy,
              "the upgrade has not finished, because of a failover, a second upgrade or too many "
              "new lock names; run the command again");
}

Result<HoldSet> find_live_holds(BlockingCas& store) {
  HoldSet holds;
  TRY(store.visit(kCasLockPrefix, [&](const std::string& name, const CasRead& seen) {
    const auto lock = parse_stored_lock(seen.text);
    if (!lock) {
      return;
    }
    const auto now = store.runtime().wall_now();
    const auto silence = now.time_since_epoch() - lock->active_at;
    for (const Holder& holder : lock->durable.value->holders) {
      if (holder.client.text != kStandInClient &&
          silence < span_of(holder.terms) + kDeadHolderMargin) {
        holds.emplace(name, std::to_string(holder.token.value));
      }
    }
    for (const Reservation& reservation : lock->durable.value->reservations) {
      if (reservation.renewal && !reservation.is_overdue(unix_time_of(now - kDeadHolderMargin))) {
        holds.emplace(name, reservation.key);
      }
    }
  }));
  return holds;
}

// Fails as soon as a hold lasts. It succeeds when every hold from before `until` has ended.
Result<void> check_no_hold_lasts(BlockingCas& store, SteadyTime until) {
  HoldSet earlier;
  for (bool is_last = false;;) {
    const bool is_late = store.runtime().steady_now() >= until;
    TRY_ASSIGN(auto holds, find_live_holds(store));
    const auto lasts = [&earlier](const auto& hold) { return earlier.contains(hold); };
    if (const auto found = std::ranges::find_if(holds, lasts); found != holds.end()) {
      return fail(Errc::store_busy,
                  "the table was not upgraded, because the lock " + found->first +
                      " is held, and a holder before version 0.8.0 could not renew afterward; stop "
                      "the holders that dex-lock list shows, or take the lock once if its holder "
                      "is dead, then run the command again");
    }
    if (is_last || (is_late && holds.empty())) {
      return {};
    }
    is_last = is_late;
    earlier = std::move(holds);
    TRY(store.pause(kHoldSearchPause));
  }
}

// An older client that has cached the root can still get a lock after the announcement. The
// announcement is then withdrawn, so that this holder can renew.
Result<void> shut_out_older_clients(BlockingCas& store, CasRoot root) {
  Runtime& runtime = store.runtime();
  TRY(store.await_standbys());
  Result<void> checked = check_no_hold_lasts(store, runtime.steady_now());
  if (checked) {
    const std::string id(runtime.new_client_id().text);
    TRY_ASSIGN(root, store.change_root([id](CasRoot& next) {
      next.upgrade = next.upgrade == kUpgradeDecided ? next.upgrade : id;
    }));
    // A client reads the root again before it forms a group.
    const auto wait = root.active ? kCachedRootsExpire : std::chrono::seconds(0);
    checked = check_no_hold_lasts(store, runtime.steady_now() + wait);
  }
  // This also withdraws the announcement of an earlier command that was killed.
  const std::string outcome(checked ? kUpgradeDecided : "");
  TRY_ASSIGN(root, store.change_root([announced = root.upgrade, outcome](CasRoot& next) {
    if (next.upgrade == announced && announced != kUpgradeDecided) {
      next.upgrade = outcome;
    }
  }));
  TRY(checked);
  return root.upgrade == kUpgradeDecided ? Result<void>() : upgrade_interrupted();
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
        found.creations.push_back({keys[at], "", root_.timeline,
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

}  // namespace

Result<StoreUpgrade> upgrade_cas_table(BlockingCas& store) {
  TRY_ASSIGN(auto root, store.root_for_writing());
  const bool was_decided = root.upgrade == kUpgradeDecided;
  if (!was_decided) {
    TRY(shut_out_older_clients(store, root));
    TRY_ASSIGN(root, store.root_for_writing());
  }
  TRY_ASSIGN(const bool has_converted, RegistryConversion(store, root).run());
  // This write also replicates those of an earlier command whose commit was not confirmed.
  TRY(store.store_root([](CasRoot&) {}));
  TRY_ASSIGN(const auto standbys, store.replication());
  return StoreUpgrade{.has_changed = has_converted || !was_decided,
                      .has_hidden_standbys = standbys == CasStore::Replication::unknown};
}

bool are_all_closed(const std::map<std::string, RegistryShard>& shards) {
  return std::cmp_equal(
      std::ranges::count_if(shards, [](const auto& one) { return one.second.is_closed; }),
      kShardDigits.size());
}

}  // namespace dexlock
