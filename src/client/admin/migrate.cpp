// Moves a list of locks to other lock servers, and prepares a move of all locks.
#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "client/admin/admin.hpp"
#include "client/admin/lock_move.hpp"
#include "client/admin/lock_scan.hpp"
#include "client/admin/move_notice.hpp"
#include "client/admin/new_names.hpp"
#include "client/admin/package_locks.hpp"
#include "client/host/used_groups.hpp"
#include "protocol/record/key_archive.hpp"
#include "protocol/wire/closed_store.hpp"

namespace dexlock {
namespace {

constexpr const char* kMissingServerAdvice =
    " | this lock can move only when a majority of the old servers have stored it and are "
    "available; start the missing server, then run the command again | if that server needs "
    "dex-lock reconfigure: ";

// A closed server does not vote on a lock that it has never stored.
bool is_unknown_name(const Error& error) { return mentions_closed_store(error.text); }

std::unexpected<Error> failure_of_lock(const std::string& name, const Error& error) {
  return fail(
      error.code,
      name + ": " + error.text +
          (is_unknown_name(error) ? kMissingServerAdvice + std::string(kGiveUpAdvice) : ""));
}

// These records have only a gate and reservations. They come from plain reads, so
// every step reads its lock again before it changes anything.
using LockOutlines = std::map<std::string, Record>;

struct GroupOutline {
  LockOutlines locks;
  std::string closed_note;  // This is empty unless a server refuses new names.
  std::string unreachable;  // This has one detail line for each such server.
};

// One set of connections serves all questions, because SSH servers may limit logins.
Result<GroupOutline> outline_group(const MigrationSide& side) {
  using std::chrono::seconds;
  BlockingQueries queries(side.runtime(), side.context().config, side.context().memory,
                          {.answer = seconds(10), .connect = seconds(10)});
  queries.connect();
  GroupOutline group;
  if (all_servers(side.context().config, &Capabilities::reports_facts)) {
    for (const auto& [server, facts] : queries.facts()) {
      group.closed_note = closed_fact_of(facts).value_or(group.closed_note);
    }
  }
  for (std::size_t server = 0; server < queries.size(); ++server) {
    if (const auto& one = queries.server(server); !one.connected) {
      group.unreachable += " | " + (one.down ? one.down->text : one.shown + ": no answer");
    } else if (std::ranges::count(side.group().members, one.greeting->identity.incarnation) == 0) {
      group.unreachable += " | " + one.shown + ": its store is not a member of the group";
    }
  }
  queries.set_limits({.answer = seconds(60), .connect = seconds(10), .grace = seconds(2)});
  const auto scans = scan_locks(queries, "*", [&](const std::string& name, const auto& shown) {
    const auto ballot = [](const ShownState& one) { return one.state.accepted; };
    const Record record = record_of(std::ranges::max_element(shown, {}, ballot)->state);
    group.locks[name] = {.gate = record.gate, .reservations = record.reservations};
  });
  const auto answered = std::ranges::count_if(scans, [](const ServerScan& scan) {
    return scan.listed || (scan.failures > 0 && scan.only_denied);
  });
  if (static_cast<std::size_t>(answered) < majority(scans.size())) {
    return fail(Errc::no_quorum, "cannot list the locks on " + side.servers() +
                                     ", because too few servers answered; check them with dex-lock "
                                     "status, then run the command again");
  }
  return group;
}

// Makes the new group responsible for every lock name. docs/internals/protocol.md explains the
// order of the steps.
class GroupMove {
 public:
  GroupMove(MigrationRun& run, Migration migration) : run_(run), migration_(std::move(migration)) {}

  Result<std::vector<std::string>> begin() {
    if (!all_servers(run_.from.context().config, &Capabilities::closes_to_new_names)) {
      return close_source({});  // This fails, and explains what to do instead.
    }
    TRY(survey());
    TRY(check_locks());
    if (!closed_to_.empty()) {
      TRY(reopen_destination());
    }
    TRY(run_.identify());
    TRY(run_.raise_tokens(run_.from.group().epoch));
    // Pruned locks are not migrated. A later epoch keeps their tokens increasing.
    const auto on_pruned = [this](Epoch epoch) {
      return run_.raise_tokens(Epoch{epoch.value + 1});
    };
    TRY_ASSIGN(const auto names, close_source(on_pruned));
    warn_of_locks_left_behind(names);
    return begin_each(names);
  }

  [[nodiscard]] bool was_held(const std::string& name) const { return held_.contains(name); }

 private:
  Result<std::vector<std::string>> close_source(const OnPruned& on_pruned) {
    TRY_ASSIGN(auto names, close_to_new_names(run_.from.runtime(), run_.from.context(),
                                              where_to(migration_), on_pruned));
    // The records of finished keys move with their lock.
    std::erase_if(names,
                  [](const std::string& name) { return lock_of_archived_key(name).has_value(); });
    return names;
  }

  Result<void> survey() {
    TRY_ASSIGN(auto target, outline_group(run_.to));
    targets_ = std::move(target.locks);
    closed_to_ = without_servers(target.closed_note);
    if (!closed_to_.empty() && closed_to_ != where_to(reversed(migration_))) {
      return fail(Errc::bad_config, "all locks of the new lock servers were migrated " +
                                        target.closed_note + " | " + std::string(kReturnAdvice));
    }
    if (!closed_to_.empty() && !target.unreachable.empty()) {
      return fail(Errc::no_quorum,
                  "the new lock servers refuse new lock names after an earlier migrate --all, and "
                  "all of them must be available to reopen them" +
                      target.unreachable +
                      " | start these servers, then run the command again | if one is lost, make "
                      "sure that no client uses the new configuration, and first run dex-lock "
                      "migrate --give-up and dex-lock reconfigure with that configuration");
    }
    if (closed_to_.empty() && targets_.empty()) {
      return {};
    }
    TRY_ASSIGN(auto source, outline_group(run_.from));
    sources_ = std::move(source.locks);
    return {};
  }

  // Checking a returning lock also recreates its record on the old servers if it was pruned there.
  // It would otherwise be left out, and stay marked as moved on the new servers.
  Result<void> check_locks() {
    for (const auto& [name, target] : targets_) {
      const bool is_blocked =
          !arrival_id(target, migration_) &&
          (target.gate.state == GateState::hold || !target.reservations.empty());
      if (is_returning(name) || (is_blocked && sources_.contains(name)) ||
          is_arriving(outline_in(sources_, name).gate)) {
        if (const auto checked = LockMove(run_, name).check();
            !checked && !is_unknown_name(checked.error())) {
          return failure_of_lock(name, checked.error());
        }
      }
    }
    return {};
  }

  // A closed server cannot freeze a name that it does not know, and grants it once it is reopened.
  // Such a lock must have no holder on the old servers by then.
  Result<void> reopen_destination() {
    if (const auto paused = pause_and_close_source(); !paused) {
      for (const std::string& name : paused_) {
        if (!LockMove(run_, name).unpause()) {
          run_.remarks.warnings.emplace_back(
              "some locks may stay frozen on the old lock servers until you run the command again");
          break;
        }
      }
      return paused;
    }
    TRY(reopen_to_new_names(run_.to.runtime(), run_.to.context()));
    TRY(begin_each({paused_.begin(), paused_.end()}));
    return {};
  }

  // The locks are paused first, so that a busy lock does not leave both groups closed.
  Result<void> pause_and_close_source() {
    for (const auto& [name, source] : sources_) {
      if (const auto paused = pause(name); !paused && !is_unknown_name(paused.error())) {
        return paused;
      }
    }
    // The tokens cannot be raised until the new servers are open, so begin() does that later.
    TRY_ASSIGN(const auto listed, close_source([](Epoch) { return Result<void>(); }));
    for (const std::string& name : listed) {
      TRY(pause(name));
    }
    return {};
  }

  Result<void> pause(const std::string& name) {
    if (outline_in(targets_, name).gate.state != GateState::open || !paused_.insert(name).second) {
      return {};
    }
    auto paused = LockMove(run_, name).pause();
    if (paused) {
      return {};
    }
    if (is_unknown_name(paused.error())) {
      paused_.erase(name);
    } else if (paused.error().code == Errc::held_by_other) {
      paused.error().text +=
          " | this lock was created after the earlier migration, so it must be free before any "
          "lock can move back; stop its holder or use --wait, and run the command again";
    }
    return failure_of_lock(name, paused.error());
  }

  Result<std::vector<std::string>> begin_each(const std::vector<std::string>& names) {
    std::vector<std::string> moving;
    std::size_t handled = 0;
    for (const std::string& name : names) {
      LockMove lock(run_, name);
      const auto moves = lock.begin();
      if (!moves) {
        return failure_of_lock(name, moves.error());
      }
      if (*moves) {
        moving.push_back(name);
      }
      if (lock.is_held()) {
        held_.insert(name);
      }
      if (run_.options.on_progress) {
        run_.options.on_progress(++handled, names.size());
      }
    }
    return moving;
  }

  void warn_of_locks_left_behind(const std::vector<std::string>& sorted_names) {
    for (const auto& [name, target] : targets_) {
      if (is_returning(name) && !std::ranges::binary_search(sorted_names, name)) {
        run_.remarks.warnings.push_back(name +
                                        " stays marked as moved on the new lock servers, because "
                                        "the old ones have pruned it and refuse its name; "
                                        "once no client uses the old configuration, run dex-lock "
                                        "migrate --give-up with it, then run this command again");
      }
    }
  }

  [[nodiscard]] bool is_returning(const std::string& name) const {
    return has_moved(outline_in(targets_, name), reversed(migration_));
  }
  static const Record& outline_in(const LockOutlines& locks, const std::string& name) {
    static const Record kAbsent;
    const auto found = locks.find(name);
    return found == locks.end() ? kAbsent : found->second;
  }

  MigrationRun& run_;
  Migration migration_;
  LockOutlines sources_;
  LockOutlines targets_;
  std::string closed_to_;  // This is empty unless the new servers refuse new names.
  std::set<std::string> paused_;
  std::set<std::string> held_;
};

// Closes the lock with a package's settings on the new servers. Returns false if there are no
// settings to move.
Result<bool> begin_settings_move(MigrationRun& run, const std::string& settings) {
  if (!LockName::parse(settings)) {
    return false;
  }
  const auto begun = LockMove(run, settings).begin();
  if (begun) {
    return begun;
  }
  return is_unknown_name(begun.error()) ? Result<bool>(false)
                                        : failure_of_lock(settings, begun.error());
}

// A package would start on the new servers if its stop and maintenance settings stayed behind. They
// move after the package's lock, so that `failover stop` keeps working while that lock is held.
Result<ChangeOutcome> move_with_settings(MigrationRun& run, const std::string& name,
                                         bool& is_returning) {
  const std::string settings = name + std::string(kPackageSettingsSuffix);
  bool has_settings = false;
  if (package_role(name) == PackageRole::package) {
    TRY_ASSIGN(has_settings, begin_settings_move(run, settings));
  }
  LockMove lock(run, name);
  TRY_ASSIGN(auto outcome, lock.move());
  is_returning = lock.is_returning();
  if (outcome.done && !lock.was_used()) {
    outcome.reason = "has never been used on the old lock servers, or was pruned";
  }
  if (!outcome.done || !has_settings) {
    return outcome;
  }
  auto followed = LockMove(run, settings).move();
  if (!followed) {
    return failure_of_lock(settings, followed.error());
  }
  if (!followed->done) {
    followed->reason = "its settings are still in " + settings + "; " + followed->reason;
    return followed;
  }
  return outcome;
}

}  // namespace

void migrate_locks(Runtime& runtime, const ClientContext& source, const ClientContext& target,
                   const MigrationOptions& options, const std::vector<std::string>& names,
                   Remarks& remarks, const MigrationHandler& on_outcome) {
  MigrationRun run{options, remarks, {runtime, source, remarks}, {runtime, target, remarks}};
  std::size_t handled = 0;
  bool has_returned_one = false;
  for (const std::string& name : names) {
    bool is_returning = false;
    const auto outcome = move_with_settings(run, name, is_returning);
    if (outcome && outcome->done) {
      if (is_returning && !std::exchange(has_returned_one, true) && run.is_destination_closed()) {
        remarks.warnings.emplace_back(kClosedDestination);
      }
    }
    on_outcome(name, outcome);
    if (options.on_progress) {
      options.on_progress(++handled, names.size());
    }
  }
}

namespace {

Result<std::vector<std::string>> begin_group_move(MigrationRun& run) {
  TRY_ASSIGN(const auto migration, run.identify());
  GroupMove group(run, migration);
  TRY_ASSIGN(auto names, group.begin());
  // From here on, the new servers are the right ones for every lock.
  if (const auto noted = note_group_moved(run.from.context().paths, migration.from, migration.to);
      !noted) {
    run.remarks.warnings.push_back(noted.error().text);
  }
  // Clients wait for every lock that has not moved, so a long job must not delay the free ones.
  std::ranges::sort(names, {}, [&group](const std::string& name) {
    return std::tuple(package_role(name), group.was_held(name), name);
  });
  return names;
}

}  // namespace

Result<std::vector<std::string>> begin_migration(Runtime& runtime, const ClientContext& source,
                                                 const ClientContext& target,
                                                 const MigrationOptions& options,
                                                 Remarks& remarks) {
  MigrationRun run{options, remarks, {runtime, source, remarks}, {runtime, target, remarks}};
  return begin_group_move(run);
}

Result<std::vector<std::string>> begin_published_migration(Runtime& runtime,
                                                           const ClientContext& source,
                                                           const ClientContext& target,
                                                           const MigrationOptions& options,
                                                           Remarks& remarks) {
  MigrationRun run{options, remarks, {runtime, source, remarks}, {runtime, target, remarks}};
  TRY_ASSIGN(auto names, begin_group_move(run));
  if (const auto published = publish_move(source, run.to); !published) {
    remarks.warnings.push_back(published.error().text);
  }
  return names;
}

}  // namespace dexlock
