#include "client/backends/cas/cas_admin.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "base/digest.hpp"
#include "base/try.hpp"
#include "client/backends/cas/rules/moved_mark.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "client/engine/cluster.hpp"
#include "os/duration_text.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

using LockNames = std::vector<std::string>;

void list_names_from(CasStore& store, const std::string& cursor,
                     const std::shared_ptr<LockNames>& names,
                     const CasStore::Handler<LockNames>& handler) {
  // NOLINTNEXTLINE(*.NewDeleteLeaks): A std::function owns the closure, and frees it.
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

void add_failover_findings(const CasRoot& root, std::chrono::milliseconds safe_wait,
                           std::vector<Diagnosis>& findings) {
  const std::string wait = duration_text(root.longest);
  findings.push_back(
      {Grade::ok, "server", "",
       root.lossless
           ? "failover is declared lossless, so holders keep their locks; run dex-lock restored "
             "after a forced promotion or a point-in-time recovery, which blocks all locks for " +
                 wait
           : "a failover stops all holders, and blocks all locks for " + wait});
  if (safe_wait < root.longest) {
    findings.push_back({Grade::ok, "server", "",
                        "the wait after a failover was raised from " + duration_text(safe_wait) +
                            "; the first longer lease is granted only when every standby is known "
                            "to have the raise"});
  }
  if (!root.lowering.id.empty()) {
    findings.push_back({Grade::warn, "server", "",
                        "a change of the wait after a failover has not finished, and version 0.3.0 "
                        "cannot use the table until it does",
                        "run dex-lock database --failover-wait " +
                            std::to_string(root.lowering.to.count()) + "ms"});
  }
}

class CasAdmin final : public ExternalAdmin {
 public:
  CasAdmin(CasPlace place, CasLocks& locks, const FailoverWait& failover_wait,
           std::shared_ptr<const bool> is_open, AdminWait wait)
      : ExternalAdmin(std::move(is_open), std::move(wait)),
        place_(std::move(place)),
        locks_(locks),
        failover_wait_(failover_wait) {}

  AdminResult<void> raise_epoch(const Where& where, Epoch least) override {
    TRY(check_member({where.group, where.incarnation, place_.epoch}));
    return named(place_.epoch >= least ? await_standbys() : store_epoch(least));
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
      TRY(named(call([&](auto done) { place_.confirmation.confirm_for_operator(checked, done); })));
    }
    return named(store_root([lossless = settings.lossless](CasRoot& root) {
      if (lossless) {
        root = with_lossless_failover(std::move(root), *lossless);
      }
    }));
  }

  AdminResult<std::vector<Diagnosis>> examine() override {
    TRY_ASSIGN(
        const auto own,
        named(call<std::vector<StoreFinding>>([&](auto done) { place_.store.examine(done); })));
    const std::optional<CasRoot> root = place_.catalog.root();
    const auto other =
        root && root->lossless ? StoreFinding::When::lossy : StoreFinding::When::lossless;
    std::vector<Diagnosis> findings;
    for (const StoreFinding& one : own) {
      if (one.when != other) {
        findings.push_back({one.level, one.check, "", one.text, one.remedy});
      }
    }
    if (root && root->timeline > 0) {
      add_failover_findings(*root, place_.catalog.safe_wait(), findings);
    }
    if (const auto missing = root ? find_unregistered() : LockNames(); !missing) {
      findings.push_back(
          {Grade::warn, "server", "", "cannot check the registry: " + missing.error().text});
    } else if (!missing->empty()) {
      findings.push_back(missing_registry(*missing));
    }
    TRY(check_connected());
    if (std::string why = failover_wait_.text(); !why.empty()) {
      findings.push_back(
          {Grade::warn, "server", "", std::move(why), "let a client wait for any lock"});
    }
    return findings;
  }

  AdminResult<std::vector<std::chrono::seconds>> idle_times(const Where& where,
                                                            const ReadIdleTimes& step) override {
    TRY(check_member(where));
    std::vector<std::chrono::seconds> times;
    for (const std::string& name : step.names) {
      const auto inspect = [&](auto done) {
        locks_.inspect(name, [done](const auto& lock) {
          lock ? done(**lock) : done(std::unexpected(lock.error()));
        });
      };
      TRY_ASSIGN(const auto lock,
                 await<AdminResult<StoredLock>>(inspect).value_or(named<StoredLock>(closed())));
      times.push_back(std::chrono::floor<std::chrono::seconds>(place_.quiet_time(lock)));
    }
    return times;
  }

  AdminResult<std::size_t> remove_locks(const Where& where, const RemoveRecords& step) override {
    TRY(check_member(where));
    TRY(named(call([&](auto done) {
      place_.catalog.refresh(CasCatalog::Use::write, place_.runtime.steady_now(), done);
    })));
    const CasRoot current = root();
    std::size_t removed = 0;
    for (const RemoveRecords::Lock& planned : step.locks) {
      TRY_ASSIGN(const bool is_gone, named(remove_lock(current, planned)));
      removed += is_gone ? 1U : 0U;
    }
    return removed;
  }

 private:
  using RootChange = std::function<void(CasRoot&)>;

  static std::unexpected<Error> closed() {
    return fail(Errc::no_quorum, "the connection was closed");
  }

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
    return is_connected() ? AdminResult<void>() : named<void>(closed());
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

  template <class T = void, class Start>
  Result<T> call(const Start& start) {
    return await<Result<T>>(start).value_or(closed());
  }
  Result<CasRead> read(const std::string& key) {
    return call<CasRead>([&](auto done) { place_.store.read(key, done); });
  }
  Result<CasWritten> write(const CasWrite& change) {
    return call<CasWritten>([&](auto done) { place_.store.write(change, done); });
  }
  Result<LockNames> list() {
    return call<LockNames>([&](auto done) { list_lock_names(place_.store, done); });
  }
  Result<void> await_standbys() {
    return call([&](auto done) { place_.catalog.await_standbys(done); });
  }
  Result<void> change_root(const RootChange& change) {
    return call([&](auto done) { place_.catalog.change_root(change, done); });
  }
  Result<void> store_root(const RootChange& change) {
    TRY(call([&](auto done) { place_.catalog.rewrite_root(change, done); }));
    return await_standbys();
  }
  Result<void> outlast_cached_roots() {
    std::optional<Timer> timer;
    return call([&](auto done) {
      timer.emplace(place_.runtime, [done] { done({}); }).set_after(kCachedRootsExpire);
    });
  }

  // These two skip keys that are absent or unreadable, and do not convert the others.
  template <class Visit>
  Result<void> visit_locks(const Result<LockNames>& names, const Visit& visit) {
    if (!names) {
      return std::unexpected(names.error());
    }
    for (auto name = names->rbegin(); name != names->rend(); ++name) {
      TRY_ASSIGN(const auto seen, read(std::string(kCasLockPrefix) + *name));
      if (const auto lock = parse_stored_lock(seen.text)) {
        visit(*name, *lock);
      }
    }
    return {};
  }
  Result<std::map<std::string, RegistryShard>> read_shards() {
    std::map<std::string, RegistryShard> shards;
    for (const char digit : std::string_view("fedcba9876543210")) {
      const std::string key = std::string(kCasRegistryPrefix) + digit;
      TRY_ASSIGN(const auto seen, read(key));
      if (auto shard = parse_shard(seen.text)) {
        shards.emplace(key, std::move(*shard));
      }
    }
    return shards;
  }

  Result<void> store_epoch(Epoch least) {
    using Replication = CasStore::Replication;
    TRY_ASSIGN(const auto state,
               call<Replication>([&](auto done) { place_.store.await_standbys(done); }));
    if (state == Replication::unknown) {
      return fail(Errc::not_permitted,
                  "this user cannot see whether the standbys have received a change, so a failover "
                  "could lower the tokens again; grant it the role pg_read_all_stats, then run the "
                  "command again");
    }
    if (state == Replication::behind) {
      return std::unexpected(lagging_standby_error());
    }
    TRY(store_root([least](CasRoot& root) { root = with_epoch(std::move(root), least); }));
    return outlast_cached_roots();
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
    TRY_ASSIGN(const auto shards, read_shards());
    for (const auto& [key, shard] : shards) {
      found.generation = std::max(found.generation, shard.generation);
      for (const auto& entry : shard.entries) {
        note_bounds(entry.second);
      }
    }
    TRY(visit_locks(list(), [&](const std::string&, const StoredLock& lock) {
      note_bounds(lock.registered);
      found.generation = std::max(found.generation, lock.generation);
      found.epoch = std::max(found.epoch, Epoch{lock.durable.promised.epoch});
    }));
    if (shards.empty() && !root().active && !group.empty() && above.value == 0) {
      return fail(Errc::not_permitted,
                  std::string(place_.wording.no_registry) +
                      ", so its tokens are unknown; pass --above with the highest token that may "
                      "have been granted");
    }
    return store_root([found, above, group](CasRoot& root) {
      root.generation = std::max(root.generation, found.generation);
      root.epoch = std::max(root.epoch, found.epoch);
      root = after_restore(covering(std::move(root), found.longest), above.value);
      // Clients form a group only in the first epoch.
      if (!root.active && (!group.empty() || root.epoch != Epoch{1})) {
        root.group = group.empty() ? group_digest(root.incarnation + '\n') : group;
        root.active = true;
      }
    });
  }

  // A lowering is announced first, and the leases are checked again once all clients know of it.
  Result<void> set_wait(std::chrono::milliseconds wait) {
    TRY(call([&](auto done) { place_.catalog.raise_wait(wait, done); }));
    if (root().longest == wait) {
      return {};
    }
    if (!root().settled) {
      return wait_in_progress();
    }
    TRY(check_leases(wait));
    const WaitLowering lowering{wait, std::string(place_.runtime.new_client_id().text)};
    TRY(change_root([lowering](CasRoot& root) { root.lowering = lowering; }));
    TRY(outlast_cached_roots());
    Result<void> checked = check_leases(wait);  // The announcement is withdrawn even if this fails.
    TRY(change_root([lowering, is_safe = checked.has_value()](CasRoot& root) {
      if (root.lowering == lowering) {
        root.longest = is_safe && root.settled ? lowering.to : root.longest;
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
    TRY(visit_locks(list(), [&](const std::string& name, const StoredLock& lock) {
      if (const auto span = longest_span(lock); span > wait) {
        verdict = wait_not_lowered(
            "the lock " + name + " has a holder or waiter whose timeouts add up to " +
            duration_text(span) +
            "; let that client finish, or acquire the lock once if it is dead");
      }
    }));
    return verdict;
  }

  // Returns those of the locks that have no registry entry, in the order of the registry.
  Result<LockNames> without_entry(const LockNames& names) {
    if (names.empty()) {
      return names;
    }
    TRY_ASSIGN(auto shards, read_shards());
    std::map<std::string, std::string> by_entry;
    for (const std::string& name : names) {
      const RegistryPlace at = registry_place(sha256_hex(name));
      if (!shards[at.key].entries.contains(at.entry)) {
        by_entry.emplace(at.key + at.entry, name);
      }
    }
    LockNames missing;
    for (const auto& [entry, name] : by_entry) {
      missing.push_back(name);
    }
    return missing;
  }

  // Finds the locks whose keys claim an entry that does not exist. It reads the registry twice,
  // because a lock may be registered between the first read and that of its key.
  Result<LockNames> find_unregistered() {
    TRY_ASSIGN(const auto names, list());
    LockNames suspects;
    TRY(visit_locks(without_entry(names), [&](const std::string& name, const StoredLock& lock) {
      if (lock.registered.count > 0) {
        suspects.push_back(name);
      }
    }));
    return without_entry(suspects);
  }

  [[nodiscard]] Diagnosis missing_registry(const LockNames& locks) const {
    return {Grade::warn, "server", "",
            std::string(place_.wording.registry_shard) +
                registry_place(sha256_hex(locks.front())).key.back() +
                " is missing or incomplete, so the lock " + locks.front() +
                (locks.size() > 1 ? " and " + std::to_string(locks.size() - 1) + " more" : "") +
                " could get two holders after another deletion, and pruned locks may repeat their "
                "tokens",
            std::string(place_.wording.registry_advice)};
  }

  // Removes an unused lock, and keeps its tokens increasing. Returns false if a step loses a race.
  Result<bool> remove_lock(const CasRoot& current, const RemoveRecords::Lock& planned) {
    const std::string key = std::string(kCasLockPrefix) + planned.name;
    TRY_ASSIGN(const auto seen, read(key));
    CasWritten version = seen.version;
    // A placeholder has no state. If a client is still creating the lock, it starts over.
    if (seen.text != kPlaceholderText) {
      auto stored = parse_stored_lock(seen.text);
      if (!stored || stored->generation > current.generation) {
        return false;
      }
      StoredLock lock = lock_in(current, std::move(*stored));
      if (lock.durable.accepted != planned.accepted || !is_disposable(lock.durable.value) ||
          !lock.queue.empty()) {
        return false;
      }
      const RegistryPlace registry = registry_place(sha256_hex(planned.name));
      TRY_ASSIGN(auto shard, call<std::optional<CasCatalog::Shard>>([&](auto done) {
                   place_.catalog.read_shard(current, registry.key, done);
                 }));
      if (!shard) {
        return false;
      }
      // The lock is marked as unregistered, so that its next grant must write the shard first.
      lock.registered = kBeingPruned;
      ++lock.serial;
      TRY_ASSIGN(version, write({key, seen.version, current.timeline, stored_lock_text(lock)}));
      if (!version) {
        return false;
      }
      // A higher floor replaces its entry. This fails if the shard has changed since it was read.
      unregister_lock(shard->content, registry.entry, lock.durable.value->count);
      TRY_ASSIGN(const auto raised, call<CasWritten>([&](auto done) {
                   place_.catalog.write_shard(current, registry.key, *shard, done);
                 }));
      if (!raised) {
        return false;
      }
    }
    TRY_ASSIGN(const auto deleted, write({key, *version, current.timeline, std::nullopt}));
    return deleted.has_value();
  }

  const CasPlace place_;  // This is a copy, so that errors can be named after the link has closed.
  CasLocks& locks_;
  const FailoverWait& failover_wait_;
};

}  // namespace

void list_lock_names(CasStore& store, const CasStore::Handler<std::vector<std::string>>& handler) {
  list_names_from(store, {}, std::make_shared<LockNames>(), handler);
}

std::unique_ptr<ExternalAdmin> make_cas_admin(const CasPlace& place, CasLocks& locks,
                                              const FailoverWait& failover_wait,
                                              std::shared_ptr<const bool> is_open, AdminWait wait) {
  return std::make_unique<CasAdmin>(place, locks, failover_wait, std::move(is_open),
                                    std::move(wait));
}

}  // namespace dexlock
