// The calls that act for an owner: get-lock, release-lock, init-lock and handover.
#include "dexlock/one_shot.hpp"

#include <filesystem>
#include <system_error>
#include <utility>

#include "base/try.hpp"
#include "client/api/admission.hpp"
#include "client/api/call_engine.hpp"
#include "client/api/command_support.hpp"
#include "client/api/former_group.hpp"
#include "client/api/interruptible_get_lock.hpp"
#include "client/api/parallel_jobs.hpp"
#include "client/config/client_context.hpp"
#include "client/config/config.hpp"
#include "client/config/data_loss_advice.hpp"
#include "client/host/owner_state.hpp"
#include "client/host/who_text.hpp"
#include "client/ops/owner_operations.hpp"
#include "dexlock/inspection.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/machine.hpp"
#include "protocol/lease/lease_deadline.hpp"
#include "protocol/record/key_file_name.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

struct OwnerCall {
  ClientContext context;
  OwnedLock lock;
  ParallelJobs jobs;
};

// Finds the owner and waits for its turn. Fails with store_busy if another call of this owner takes
// all of `turn_limit`. A rival of another job may return without the turn.
Result<OwnerCall> prepare_owner_call(const OneShotOptions& options,
                                     std::chrono::milliseconds turn_limit) {
  TRY_ASSIGN(const auto name, LockName::parse(options.name));
  TRY_ASSIGN(auto context, ClientContext::load());
  const std::string lock_file = key_file_name(name.text());
  TRY_ASSIGN(auto owner, find_owner_of(lock_file, context.paths.state_dir, options.owner));
  OwnerState state(context.paths.state(), lock_file, owner.key);
  TRY_ASSIGN(auto jobs, ParallelJobs::take_turn(state, owner, turn_limit));
  state.remove_stale();
  if (!options.new_group) {
    context = context_of_holder(std::move(context), state);
  }
  std::string who = who_text(who_here(owner.pid, owner.command));
  return OwnerCall{std::move(context),
                   {name.text(), std::move(owner), std::move(who), std::move(state)},
                   std::move(jobs)};
}

// A holder stays with its group after the configuration has changed. A release also has to reach a
// hold that the owner has given up.
void follow_hold(OwnerCall& call, bool releases) {
  const auto saved = call.context.binding.is_pending() ? call.lock.state.load() : std::nullopt;
  if (saved && (saved->token.value != 0 || (releases && saved->maybe_listed))) {
    const auto limit = std::chrono::ceil<std::chrono::milliseconds>(saved->lease / 10);
    call.context = context_of_held_group(std::move(call.context), saved->group, limit);
  }
}

CallEngine engine_for(const OwnerCall& call, const std::optional<KeeperUse>& keeper,
                      Remarks& remarks) {
  return {call.context, call.lock.name, {.keeper = keeper, .remarks = &remarks}};
}

// This creates no state directory, because a usage error must leave a new host as it is.
bool has_owners_here(const std::string& name) {
  const LocalPlaces places = standard_local_places();
  const auto exists = [](const std::optional<std::filesystem::path>& path) {
    std::error_code ignored;
    return path && std::filesystem::exists(*path, ignored);
  };
  const std::string fallback = "dex-lock-" + std::to_string(places.uid);
  const bool has_state =
      places.explicit_dir ? exists(places.explicit_dir)
                          : exists(places.usual_dir) || exists(places.temporary_root / fallback) ||
                                (places.memory_root && exists(*places.memory_root / fallback));
  if (!has_state || !LockName::parse(name)) {
    return false;
  }
  const auto paths = local_paths_in(places);
  return paths && exists(paths->state_dir / "owners" / key_file_name(name));
}

Result<TimedOutcome> get_lock_and_clean_up(const Interruption& interruption,
                                           const OneShotOptions& options, Remarks& remarks,
                                           bool is_monitor) {
  TRY_ASSIGN(auto call, prepare_owner_call(options, get_lock_limit(options)));
  if (call.jobs.is_rival() || call.jobs.has_lapsed()) {
    return TimedOutcome{.outcome = call.jobs.refuse(call.lock.state, remarks)};
  }
  TRY(call.jobs.claim(call.lock.state));
  const bool is_watched =
      interruption.start_watching && !may_have_work(call.lock.state.load().value_or(Saved{}));
  if (is_watched) {
    interruption.start_watching();
  }
  follow_hold(call, /*releases=*/false);
  TRY(admit_owner(call.context, call.lock.state));
  CallEngine own = engine_for(call, options.keeper, remarks);
  auto outcome = own.run<GetOutcome>([&](Engine& engine, auto done) {
    return start_get_lock(engine, call.lock, options, remarks, std::move(done), is_monitor);
  });
  TRY(outcome);
  if (is_watched && outcome->held && interruption.has_happened()) {
    TRY(own.run<void>([&](Engine& engine, auto done) {
      return start_release_lock(engine, call.lock, remarks, std::move(done));
    }));
    return TimedOutcome{.outcome = {.reason = "the call was interrupted"}};
  }
  if (outcome->held && call.lock.owner.ends_with_call) {
    remarks.warnings.push_back(
        "held by " + call.lock.owner.shown +
        ", which exits after this call, so the lock cannot be renewed or released. " +
        kNameTheOwner);
  }
  return TimedOutcome{std::move(*outcome), call.lock.reported};
}

// The clock is read after the connections, the engine and the owner's turn have been given up.
Result<TimedOutcome> run_get_lock(const Interruption& interruption, const OneShotOptions& options,
                                  Remarks& remarks, bool is_monitor) {
  auto timed = get_lock_and_clean_up(interruption, options, remarks, is_monitor);
  if (timed && timed->outcome.held && !is_still_held(*timed, options)) {
    remarks.warnings.push_back(timed->outcome.reason);
  }
  return timed;
}

// The next call must not continue a lease that was reported as lost. If another call of this owner
// has renewed the lease in the meantime, its caller relies on it, so it stays.
void give_up_reported_lease(const OneShotOptions& options, const LeaseDeadline& lease) {
  const auto call = prepare_owner_call(options, {});
  const auto saved = call && !call->jobs.is_rival() ? call->lock.state.load() : std::nullopt;
  if (saved && saved->start.boot == lease.start().boot) {
    static_cast<void>(call->lock.state.save(given_up(*saved)));
  }
}

}  // namespace

bool is_still_held(TimedOutcome& timed, const OneShotOptions& options) {
  if (!timed.lease) {
    return false;
  }
  GetOutcome& outcome = timed.outcome;
  if (const auto left = timed.lease->deadline.remaining(now()); left > timed.lease->margin) {
    outcome.left = std::chrono::floor<std::chrono::milliseconds>(left);
    return true;
  }
  give_up_reported_lease(options, timed.lease->deadline);
  timed.lease.reset();
  outcome.held = false;
  outcome.token = 0;
  outcome.left = {};
  outcome.reason =
      "lost: this call took so long to finish that too little of the lease is left | stop the "
      "work, and check for a paused machine, a slow disk or blocked output, or use a longer "
      "TIMEOUT";
  return false;
}

Result<std::vector<std::string>> check_configuration() {
  TRY_ASSIGN(auto context, ClientContext::load());
  return std::move(context.config.warnings);
}

Result<GetOutcome> get_lock(const OneShotOptions& options, Remarks& remarks) {
  TRY_ASSIGN(auto timed, get_lock_unless({}, options, remarks));
  return std::move(timed.outcome);
}

Result<TimedOutcome> get_lock_unless(const Interruption& interruption,
                                     const OneShotOptions& options, Remarks& remarks) {
  return run_get_lock(interruption, options, remarks, false);
}

Result<TimedOutcome> get_lock_patiently(const OneShotOptions& options, Remarks& remarks) {
  return run_get_lock({}, options, remarks, true);
}

void register_refused_owner(const std::string& name) {
  if (!has_owners_here(name)) {
    return;
  }
  constexpr std::size_t kClientIdBytes = 12;
  OneShotOptions options;
  options.name = name;
  const auto call = prepare_owner_call(options, {});
  if (call && !call->lock.state.is_known()) {
    static_cast<void>(call->lock.state.save({.client = ClientId{random_hex(kClientIdBytes)}}));
  }
}

Result<void> release_lock(const OneShotOptions& options, Remarks& remarks) {
  TRY_ASSIGN(auto call, prepare_owner_call(options, kShortestCall));
  if (!call.jobs.may_release()) {
    call.jobs.keep_hold(call.lock.state, remarks);
    return {};
  }
  follow_hold(call, /*releases=*/true);
  auto released =
      engine_for(call, options.keeper, remarks).run<void>([&](Engine& engine, auto done) {
        return start_release_lock(engine, call.lock, remarks, std::move(done));
      });
  call.jobs.leave(call.lock.state);
  return released;
}

Result<ChangeOutcome> hand_over_lock(const OneShotOptions& options,
                                     const std::optional<std::string>& to, Remarks& remarks) {
  if (to && to->find_first_not_of(' ') == std::string::npos) {
    return fail(Errc::bad_argument,
                "--to is empty; name a waiter, or omit --to to hand the lock to the next waiter");
  }
  TRY_ASSIGN(auto call, prepare_owner_call(options, kHandOverLimit));
  if (!call.jobs.may_release()) {
    return ChangeOutcome{.done = false, .reason = "the lock is " + call.jobs.holder_text()};
  }
  follow_hold(call, /*releases=*/false);
  return engine_for(call, std::nullopt, remarks).run<ChangeOutcome>([&](Engine& engine, auto done) {
    return start_handover(engine, call.lock, to, std::move(done));
  });
}

Result<void> init_lock(const OneShotOptions& options, Remarks& remarks) {
  auto prepared = prepare_owner_call(options, kShortestCall);
  // A recovery takes no lock, so it also works for a caller that cannot own one, such as PID 1.
  if (!prepared && prepared.error().code == Errc::bad_argument && options.new_group &&
      !options.owner) {
    prepared = prepare_owner_call({.name = options.name, .owner = "new-group"}, kShortestCall);
  }
  TRY_ASSIGN(auto call, std::move(prepared));
  call.lock.is_left_alone = !call.jobs.may_release();
  ClientContext& context = call.context;
  remarks.warnings = context.config.warnings;
  if (context.config.embedded_default) {
    remarks.notes.push_back("lock scope: " + lock_scope_text(context.config));
  }
  const auto former = options.new_group ? context.memory.group() : std::nullopt;
  const bool switches = context.former_group().has_value();
  context.begins_anew = options.new_group;
  CallEngine own = engine_for(call, std::nullopt, remarks);
  const auto formed = own.run<void>([&](Engine& engine, auto done) {
    return start_init_lock(engine, call.lock, remarks, std::move(done));
  });
  call.jobs.leave(call.lock.state);
  if (!formed || !options.new_group) {
    return formed;
  }
  // In the same group, the host keeps the tokens that it has seen. They may be the only sign of a
  // rollback.
  const Group& group = *own.engine().cluster().group();
  if (former != group.id) {
    context.memory.forget_former();
  } else if (context.config.servers.front().capabilities.restore == Restore::raises_epoch &&
             group.epoch > Epoch{1}) {
    context.memory.link_state().remove();  // `restored` raises the epoch, but not the revision.
  } else if (!switches) {
    remarks.warnings.push_back(
        "no new group was formed, because the lock servers still store group " + group.id +
        " and its locks. If they have lost data, " + data_loss_advice(context.config));
  }
  return formed;
}

// What an owner of one-shot calls believes, from its state file.
Result<std::optional<OwnHoldStatus>> own_hold(const std::string& name,
                                              const std::optional<std::string>& owner) {
  TRY(LockName::parse(name));
  TRY_ASSIGN(const auto paths, local_paths());
  const std::string lock_file = key_file_name(name);
  const auto found = find_owner_of(lock_file, paths.state_dir, owner);
  if (!found) {
    return owner ? Result<std::optional<OwnHoldStatus>>(std::unexpected(found.error()))
                 : std::nullopt;
  }
  constexpr std::chrono::milliseconds kTurnLimit{2'000};
  OwnerState state(paths.state_dir, lock_file, found->key);
  // Reading is harmless without the turn.
  static_cast<void>(ParallelJobs::take_turn(state, *found, kTurnLimit));
  state.remove_stale();
  const Saved saved =
      ParallelJobs(state, *found).may_release() ? state.load().value_or(Saved{}) : Saved{};
  OwnHoldStatus sight{.owner = found->shown, .unconfirmed = saved.maybe_listed};
  const LeaseDeadline belief(saved.start, saved.lease);
  const Instant at = now();
  if (saved.token.value != 0 && belief.holds(at)) {
    sight.token = saved.token.value;
    sight.left = std::chrono::duration_cast<std::chrono::milliseconds>(belief.remaining(at));
    sight.unconfirmed = false;
  }
  return sight;
}

}  // namespace dexlock
