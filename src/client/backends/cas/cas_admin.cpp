#include "client/backends/cas/cas_admin.hpp"

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include "base/try.hpp"
#include "client/backends/cas/blocking_cas.hpp"
#include "client/backends/cas/cas_pruning.hpp"
#include "client/backends/cas/cas_upgrade.hpp"
#include "client/backends/cas/rules/moved_mark.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "client/backends/cas/rules/wait_start.hpp"
#include "client/engine/cluster.hpp"
#include "os/duration_text.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

using LockNames = std::vector<std::string>;

// Each batch of a prune rewrites all shards, so large batches keep its cost linear.
constexpr std::size_t kBatchedPruneLocks = 4000;
constexpr std::size_t kUnbatchedPruneLocks = 1000;

void list_names_from(CasStore& store, const std::string& cursor,
                     const std::shared_ptr<LockNames>& names,
                     const CasStore::Handler<LockNames>& handler) {
  store.list({.cursor = cursor}, [&store, names, handler](const Result<CasStore::Page>& page) {
    if (!page) {
      handler(std::unexpected(page.error()));
      return;
    }
    for (const std::string& key : page->keys) {
      if (key.starts_with(kCasLockPrefix) && LockName::parse(key.substr(kCasLockPrefix.size()))) {
        names->push_back(key.substr(kCasLockPrefix.size()));
      }
    }
    if (names->size() > kNamesToldMax) {
      handler(fail(Errc::store_full, "it has more lock names than a client can list"));
    } else if (!page->next.empty()) {
      list_names_from(store, page->next, names, handler);
    } else {
      std::ranges::sort(*names);
      names->erase(std::ranges::unique(*names).begin(), names->end());
      handler(std::move(*names));
    }
  });
}

std::unexpected<Error> wait_not_lowered(const std::string& why) {
  return fail(Errc::store_busy, "the wait after a failover was not lowered, because " + why +
                                    ", then run the command again");
}

std::unexpected<Error> wait_in_progress() {
  return wait_not_lowered("such a wait is in progress; acquire any lock to complete it");
}

std::string failover_effect_text(const CasRoot& root) {
  const std::string wait = duration_text(root.longest);
  if (root.lossless) {
    return "failover is declared lossless, so holders keep their locks; run dex-lock restored "
           "after a forced promotion or a point-in-time recovery, which blocks all locks for " +
           wait;
  }
  const std::string start =
      "after a failover, running jobs continue, and other locks are blocked for ";
  const SpansInUse spans = root.spans.value_or(SpansInUse{});
  if (!is_upgraded(root) || spans.longest.count() == 0 || spans.longest >= root.longest) {
    return start + wait;
  }
  return spans.state == SpansInUse::State::fixed
             ? start + duration_text(spans.longest) + ", or for " + wait +
                   " if no client was active just before"
             : start + wait + "; active clients shorten that to " +
                   duration_text(std::max(spans.longest, spans.wanted)) +
                   " once no longer timeout has been used for an hour";
}

void add_failover_findings(const CasRoot& root, std::chrono::milliseconds safe_wait,
                           std::vector<Diagnosis>& findings) {
  findings.push_back({Grade::ok, "server", "", failover_effect_text(root)});
  if (!root.spans) {
    findings.push_back(
        {Grade::warn, "server", "",
         std::string("the table has an older format, which ") +
             (root.upgrade.empty() ? "has room for about 78,000 lock names, and " : "") +
             "cannot shorten the wait after a failover",
         "once every client has version 0.9.0, run dex-lock database --upgrade"});
  }
  if (safe_wait < root.longest) {
    findings.push_back({Grade::ok, "server", "",
                        "the wait after a failover was raised from " + duration_text(safe_wait) +
                            "; the first longer lease is granted only when every standby is known "
                            "to have the raise"});
  }
  if (!root.lowering.id.empty()) {
    findings.push_back({Grade::warn, "server", "",
                        "a change of the wait after a failover has not finished",
                        "run dex-lock database --failover-wait " +
                            std::to_string(root.lowering.to.count()) + "ms"});
  }
}

// The fullest shard decides when the first new name is refused.
std::optional<Diagnosis> registry_warning(const CasRoot& root,
                                          const std::map<std::string, RegistryShard>& shards,
                                          bool can_upgrade) {
  if (root.spans ? !is_upgraded(root) : !root.upgrade.empty() && !are_all_closed(shards)) {
    return Diagnosis{Grade::warn, "server", "", "an upgrade of the table has not finished",
                     "once every client has version 0.9.0, run dex-lock database --upgrade"};
  }
  std::size_t fullest = 0;
  for (const auto& [key, shard] : shards) {
    fullest = std::max(fullest, shard.is_closed ? 0 : shard.entries.size());
  }
  if (2 * fullest < kShardEntriesMax) {
    return std::nullopt;
  }
  return Diagnosis{Grade::warn, "server", "",
                   "its lock names use " + std::to_string(100 * fullest / kShardEntriesMax) +
                       "% of the room for about 78,000, and new names are refused at 100%",
                   registry_remedy(can_upgrade)};
}

class CasAdmin final : public ExternalAdmin {
 public:
  CasAdmin(CasPlace place, const FailoverWait& failover_wait, std::shared_ptr<const bool> is_open,
           AdminWait wait)
      : ExternalAdmin(std::move(is_open), std::move(wait)),
        place_(std::move(place)),
        store_(*this, place_.runtime, place_.store, place_.catalog),
        failover_wait_(failover_wait) {}

  AdminResult<void> raise_epoch(const Where& where, Epoch least) override {
    TRY(check_member({where.group, where.incarnation, place_.epoch}));
    return named(place_.epoch >= least ? store_.await_standbys() : store_epoch(least));
  }

  AdminResult<void> declare_restored(FencingToken above, const std::string& group) override {
    TRY(check_root());
    return named(store_restored_root(above, group));
  }

  AdminResult<void> change_settings(const FailoverSettings& settings) override {
    TRY(check_root());
    if (settings.wait) {
      // An operator cannot have checked that the standbys have a raise that is yet to be written.
      const auto checked = root().longest;
      TRY(named(set_wait(*settings.wait)));
      TRY(named(store_.call(
          [&](auto done) { place_.confirmation.confirm_for_operator(checked, done); })));
    }
    return named(store_.store_root([lossless = settings.lossless](CasRoot& root) {
      root.lossless = lossless.value_or(root.lossless);
    }));
  }

  AdminResult<StoreUpgrade> upgrade() override {
    TRY(check_root());
    return named(upgrade_cas_table(store_));
  }

  AdminResult<std::optional<Diagnosis>> check_room() override {
    TRY(check_connected());
    if (!place_.catalog.root()) {
      return std::nullopt;
    }
    TRY_ASSIGN(const auto shards, named(store_.stored_shards()));
    return registry_warning(root(), shards, store_.takes_batches());
  }

  AdminResult<std::vector<Diagnosis>> examine() override {
    TRY_ASSIGN(const auto own, named(store_.call<std::vector<StoreFinding>>(
                                   [&](auto done) { place_.store.examine(done); })));
    const std::optional<CasRoot> root = place_.catalog.root();
    const auto other =
        root && root->lossless ? StoreFinding::When::lossy : StoreFinding::When::lossless;
    std::vector<Diagnosis> findings;
    for (const StoreFinding& one : own) {
      if (one.when != other) {
        findings.push_back({one.level, one.check, "", one.text, one.remedy});
      }
    }
    if (root && root->lineage.timeline > 0) {
      add_failover_findings(*root, place_.catalog.safe_wait(), findings);
    }
    if (const auto done = root ? examine_registry(*root, findings) : Result<void>(); !done) {
      findings.push_back(
          {Grade::warn, "server", "", "cannot check the registry: " + done.error().text});
    }
    TRY(check_connected());
    if (std::string why = failover_wait_.text(); !why.empty()) {
      findings.push_back({Grade::warn, "server", "", std::move(why),
                          "run dex-lock run NAME -- true with an unused NAME, and let it wait"});
    }
    return findings;
  }

  [[nodiscard]] std::size_t prune_batch_max() const override {
    return store_.takes_batches() ? kBatchedPruneLocks : kUnbatchedPruneLocks;
  }

  AdminResult<std::vector<std::chrono::seconds>> idle_times(const Where& where,
                                                            const ReadIdleTimes& step) override {
    TRY(check_member(where));
    TRY_ASSIGN(const auto locks, named(read_locks(step.names)));
    // A restore may have lost any use since the backup, but a failover loses only the last moments.
    auto restored_at = root().ancestry.restored_at;
    if (root().lineage.timeline == 0 && root().intact_since() > 1) {
      TRY_ASSIGN(const auto wait, named(store_.read_all({kCasWaitKey})));
      restored_at = wait_start_in(wait.front().text);
    }
    std::vector<std::chrono::seconds> times;
    times.reserve(locks.size());
    for (const StoredLock& lock : locks) {
      const auto used_at = std::max(lock.active_at, restored_at);
      times.push_back(std::chrono::floor<std::chrono::seconds>(
          std::max(place_.wall_time() - used_at, std::chrono::milliseconds(0))));
    }
    return times;
  }

  AdminResult<std::size_t> remove_locks(const Where& where, const RemoveRecords& step) override {
    TRY(check_member(where));
    return named(remove_cas_locks(store_, step));
  }

 private:
  // Adds the server's name to an error.
  template <class T>
  [[nodiscard]] AdminResult<T> named(Result<T> result) const {
    if (!result) {
      return std::unexpected(place_.fault_of(result.error()));
    }
    if constexpr (std::is_void_v<T>) {
      return {};
    } else {
      return std::move(*result);
    }
  }

  [[nodiscard]] AdminResult<void> check_connected() const {
    return is_connected() ? AdminResult<void>() : named<void>(BlockingCas::closed());
  }
  [[nodiscard]] AdminResult<void> check_root() const {
    TRY(check_connected());
    return place_.catalog.root() ? AdminResult<void>()
                                 : std::unexpected(other_group_fault(place_.shown));
  }
  [[nodiscard]] AdminResult<void> check_member(const Where& where) const {
    TRY(check_connected());
    return place_.is_member(where) ? AdminResult<void>()
                                   : std::unexpected(other_group_fault(place_.shown));
  }
  [[nodiscard]] const CasRoot& root() const { return *place_.catalog.root(); }

  // A key that is absent or unreadable counts as an unused lock. The locks are not converted.
  Result<std::vector<StoredLock>> read_locks(LockNames names) {
    for (std::string& name : names) {
      name.insert(0, kCasLockPrefix);
    }
    TRY_ASSIGN(const auto values, store_.read_all(names));
    std::vector<StoredLock> locks(values.size());
    std::ranges::transform(values, locks.begin(), [](const CasRead& seen) {
      return parse_stored_lock(seen.text).value_or(StoredLock{});
    });
    return locks;
  }

  // This skips keys that are absent or unreadable, and does not convert the others.
  template <class Visit>
  Result<void> visit_locks(const Visit& visit) {
    return store_.visit(kCasLockPrefix, [&visit](const std::string& name, const CasRead& seen) {
      if (const auto lock = parse_stored_lock(seen.text)) {
        visit(name, *lock);
      }
    });
  }

  Result<void> store_epoch(Epoch least) {
    using Replication = CasStore::Replication;
    TRY_ASSIGN(const auto state, store_.replication());
    if (state == Replication::unknown) {
      return fail(Errc::not_permitted,
                  "this user cannot see whether the standbys have received a change, so a failover "
                  "could lower the tokens again; grant it the role pg_read_all_stats, then run the "
                  "command again");
    }
    if (state == Replication::behind) {
      return std::unexpected(lagging_standby_error());
    }
    TRY(store_.store_root([least](CasRoot& root) { root = with_epoch(std::move(root), least); }));
    return store_.pause(kCachedRootsExpire);
  }

  // If only the root was lost, the other keys show how far it had advanced.
  Result<void> store_restored_root(FencingToken above, const std::string& group) {
    CasRoot found;  // This collects the longest span, and the highest generation and epoch.
    found.longest = place_.max_timeout;
    // Without a max_timeout, only the stored bounds show how long a forgotten lease can be.
    const auto note_bounds = [&](const LockBounds& bounds) {
      if (place_.max_timeout.count() == 0 && bounds.count > 0 && !is_moved_mark(bounds.longest)) {
        found.longest = std::max(found.longest, bounds.longest);
      }
    };
    bool knows_tokens = false;  // An upgrade also creates shards that have never had a lock.
    const auto note_shard = [&](const RegistryShard& shard) {
      knows_tokens = knows_tokens || shard.floor > 0 || !shard.entries.empty();
      found.generation = std::max(found.generation, shard.generation);
      found.upgrade = shard.is_closed ? std::string(kUpgradeDecided) : found.upgrade;
      for (const auto& entry : shard.entries) {
        note_bounds(entry.second);
      }
    };
    TRY_ASSIGN(const auto shards, store_.stored_shards());
    std::ranges::for_each(shards | std::views::values, note_shard);
    if (store_.takes_batches()) {
      TRY(store_.visit(kCasEntryPrefix, [&](const std::string&, const CasRead& seen) {
        note_shard(parse_shard(seen.text).value_or(RegistryShard{}));
      }));
    }
    TRY(visit_locks([&](const std::string&, const StoredLock& lock) {
      note_bounds(lock.registered);
      found.generation = std::max(found.generation, lock.generation);
      found.epoch = std::max(found.epoch, Epoch{lock.durable.promised.epoch});
    }));
    if (!knows_tokens && !root().active && !group.empty() && above.value == 0) {
      return fail(Errc::not_permitted,
                  std::string(place_.wording.no_registry) +
                      ", so its tokens are unknown; pass --above with the highest token that may "
                      "have been granted");
    }
    // A recreated root has the newest format, which must not lock out an older table's clients.
    const bool is_older_table =
        place_.catalog.is_root_unused() &&
        (are_all_closed(shards) ||
         !std::ranges::all_of(shards | std::views::values, &RegistryShard::is_closed));
    TRY(store_.store_root([found, above, group, is_older_table](CasRoot& root) {
      root.generation = std::max(root.generation, found.generation);
      root.epoch = std::max(root.epoch, found.epoch);
      if (is_older_table && !root.active) {
        root.upgrade = found.upgrade;
        root.spans.reset();
      }
      root = after_restore(covering(std::move(root), found.longest), above.value);
      // Clients form a group only in the first epoch.
      if (!root.active && (!group.empty() || root.epoch != Epoch{1})) {
        root.group = group.empty() ? group_digest(root.incarnation + '\n') : group;
        root.active = true;
      }
    }));
    TRY(store_.root_for_writing());  // This records the restore in the origin.
    return {};
  }

  // A lowering is announced first, and the leases are checked again once all clients know of it.
  Result<void> set_wait(std::chrono::milliseconds wait) {
    TRY(store_.call([&](auto done) { place_.catalog.raise_wait(wait, done); }));
    if (root().longest == wait) {
      return {};
    }
    if (!root().settled) {
      return wait_in_progress();
    }
    TRY(check_leases(wait));
    const WaitLowering lowering{wait, std::string(place_.runtime.new_client_id().text)};
    TRY(store_.change_root([lowering](CasRoot& root) { root.lowering = lowering; }));
    TRY(store_.pause(kCachedRootsExpire));
    Result<void> checked = check_leases(wait);  // The announcement is withdrawn even if this fails.
    TRY(store_.change_root([lowering, is_safe = checked.has_value()](CasRoot& root) {
      if (root.lowering == lowering) {
        root = is_safe && root.settled ? lowered(std::move(root)) : root;
        root.lowering = {};
      }
    }));
    if (!checked || root().longest == wait) {
      return checked;
    }
    return root().settled
               ? wait_not_lowered(
                     "a client has a higher max_timeout; lower it in the URL on all clients")
               : wait_in_progress();
  }

  Result<void> check_leases(std::chrono::milliseconds wait) {
    Result<void> verdict;
    TRY(visit_locks([&](const std::string& name, const StoredLock& lock) {
      if (const auto span = longest_span(lock); span > wait && verdict) {
        verdict = wait_not_lowered(
            "the lock " + name + " has a holder or waiter whose timeouts add up to " +
            duration_text(span) +
            "; let that client finish, or acquire the lock once if it is dead");
      }
    }));
    return verdict;
  }

  // Returns those of the locks that have no registry entry. An upgrade moves entries from the
  // shards to their own keys, so the shards are read first.
  Result<LockNames> without_entry(LockNames names) {
    if (names.empty()) {
      return names;
    }
    TRY_ASSIGN(auto shards, store_.stored_shards());
    TRY_ASSIGN(const auto own,
               store_.takes_batches() ? store_.names(kCasEntryPrefix) : LockNames());
    std::erase_if(names, [&](const std::string& name) {
      const RegistryPlace at = registry_place_of_lock(name);
      const RegistryShard& shard = shards[at.key];
      return shard.entries.contains(at.entry) ||
             ((shard.is_closed || root().spans) &&
              std::ranges::binary_search(own, at.own_key.substr(kCasEntryPrefix.size())));
    });
    return names;
  }

  // Finds the locks whose keys claim an entry that does not exist. It reads the registry twice,
  // because a lock may be registered between the first read and that of its key.
  Result<LockNames> find_unregistered() {
    TRY_ASSIGN(auto names, store_.names(kCasLockPrefix));
    TRY_ASSIGN(names, without_entry(std::move(names)));
    TRY_ASSIGN(const auto locks, read_locks(names));
    LockNames suspects;
    for (std::size_t at = 0; at < names.size(); ++at) {
      if (locks[at].registered.count > 0) {
        suspects.push_back(names[at]);
      }
    }
    return without_entry(std::move(suspects));
  }

  Result<void> examine_registry(const CasRoot& current, std::vector<Diagnosis>& findings) {
    TRY_ASSIGN(const auto shards, store_.stored_shards());
    if (auto warning = registry_warning(current, shards, store_.takes_batches())) {
      findings.push_back(std::move(*warning));
    }
    TRY_ASSIGN(const auto missing, find_unregistered());
    if (!missing.empty()) {
      const RegistryPlace at = registry_place_of_lock(missing.front());
      const auto shard = shards.find(at.key);
      findings.push_back(missing_registry(
          (shard != shards.end() ? shard->second.is_closed : current.spans.has_value())
              ? "the row " + at.own_key
              : std::string(place_.wording.registry_shard) + at.key.back(),
          missing));
    }
    return {};
  }

  [[nodiscard]] Diagnosis missing_registry(const std::string& part, const LockNames& locks) const {
    return {Grade::warn, "server", "",
            part + " is missing or incomplete, so the lock " + locks.front() +
                (locks.size() > 1 ? " and " + std::to_string(locks.size() - 1) + " more" : "") +
                " could get two holders after another deletion, and pruned locks may repeat their "
                "tokens",
            std::string(place_.wording.registry_advice)};
  }

  const CasPlace place_;  // This is a copy, so that errors can be named after the link has closed.
  BlockingCas store_;
  const FailoverWait& failover_wait_;
};

}  // namespace

void list_lock_names(CasStore& store, const CasStore::Handler<std::vector<std::string>>& handler) {
  list_names_from(store, {}, std::make_shared<LockNames>(), handler);
}

std::unique_ptr<ExternalAdmin> make_cas_admin(const CasPlace& place,
                                              const FailoverWait& failover_wait,
                                              std::shared_ptr<const bool> is_open, AdminWait wait) {
  return std::make_unique<CasAdmin>(place, failover_wait, std::move(is_open), std::move(wait));
}

}  // namespace dexlock
