#include "client/ops/lease_keeper.hpp"

#include <utility>

#include "base/fields.hpp"
#include "base/invariant.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/store_schedule.hpp"
#include "protocol/record/job_schedule.hpp"

namespace dexlock {
namespace {

// Each kind of claim has its own queue in the process, so that waiters which a reservation keeps
// out cannot use up the places of those that it admits.
std::string local_queue_name(std::string name, const Claim& claim) {
  append(name, ' ', static_cast<std::uint32_t>(claim.mode), ' ', claim.weight, ' ', claim.capacity);
  return name;
}

}  // namespace

LeaseKeeper::LeaseKeeper(Engine& engine, std::shared_ptr<const LeaseContext> context,
                         LeasePreparation preparation, LeaseOptions options, JobOptions job)
    : context_(std::move(context)),
      seen_file_(std::move(preparation.seen_file)),
      request_(make_lock_request(engine, *context_, std::move(preparation), std::move(options),
                                 std::move(job))) {}

void LeaseKeeper::acquire(Completion<void> done) {
  request_.keeper = weak_from_this();
  if (!wait_.start(std::move(done))) {
    return;
  }
  request_.cluster.servers().expect_lease(request_.name(), request_.options.timeout);
  request_.engine.enter(*this);
  if (!request_.has_driver() || request_.cluster.discovery().has_lost_majority()) {
    on_change(0);  // What is already known about the servers may decide the request.
  }
  wait_.limit_single_try();
}

void LeaseKeeper::note_outcome(JobOutcome outcome) {
  if (request_.phase == RequestPhase::holding) {
    request_.driver->set_outcome(std::move(outcome));
  }
}

void LeaseKeeper::amend_on_release(Alter amendment) {
  if (request_.phase == RequestPhase::holding) {
    request_.driver->amend_on_release(std::move(amendment));
  }
}

void LeaseKeeper::release(TimeLimit limit, bool job_done, Completion<void> done) {
  if (release_.add_caller(limit, std::move(done))) {
    give_up();
    local_place_.leave();
    admission_.leave();
    renewal_.stop();
    writes_.abandon();
    release_.start(job_done);
  }
}

void LeaseKeeper::close() {
  if (request_.options.work) {
    request_.engine.with_files(
        [state = context_->client.paths.state(), client = request_.prepared.setup.claim.client] {
          state.host().unmark_holder(state.path(), client);
          return Runtime::Task();
        });
  }
  takeover_.reset();
  key_check_.cancel();
  request_.engine.leave(*this);
  renewal_.close();
  local_place_.leave();
  admission_.leave();
  release_.close(request_.driver);
  request_.phase = RequestPhase::closed;
  replace_.close();
  request_.driver.reset();
  writes_.abandon();
  request_.options = {};
  request_.job = {};
  request_.facts.reset();
}

bool LeaseKeeper::refers_to_holder() const {
  return request_.options.on_wait || request_.options.on_lost || request_.options.work ||
         request_.job.on_wanted;
}

// A request that may be refused, or may replace or pass others, must reach the servers immediately.
void LeaseKeeper::on_ready() {
  const auto again = [this] {
    if (request_.is_waiting()) {
      on_ready();
    }
  };
  if (wait_.awaits_announcement(again)) {
    return;
  }
  const bool only_waits = !request_.options.try_once && !request_.job.waiting_max &&
                          !replace_.is_due() && request_.options.reservation_key.empty() &&
                          request_.enclosing.empty();
  const auto on_turn = [this] {
    request_.runtime.post([this, self = shared_from_this()] {
      if (request_.is_waiting()) {
        request_admission();
      }
    });
  };
  std::size_t ahead = 0;
  if (only_waits && !request_.is_given_up() && !request_.cluster.servers().lets_waiters_sleep()) {
    const std::string queue = local_queue_name(request_.name(), request_.prepared.setup.claim);
    ahead = request_.engine.local_queues().enter(local_place_, queue, on_turn);
  }
  if (ahead == 0) {
    request_admission();
  } else {
    wait_.set_reason({.why = "queued behind other requests of this process", .before = ahead});
  }
}

void LeaseKeeper::request_admission() {
  request_.engine.admission().acquire(admission_, [this] { start_driver(); });
}

void LeaseKeeper::start_driver() {
  wait_.on_admitted();
  request_.driver = std::make_unique<LockDriver>(
      request_.cluster, request_.prepared,
      LockDriver::Handlers{.on_event = [this](const Event& event) { on_event(event); },
                           .on_fault = [this] { wait_.on_fault(); }});
  takeover_.emplace(
      request_, wait_, [this] { ask(); }, [this](Error why) { turn_away(std::move(why)); });
  request_.phase = request_.is_given_up() ? RequestPhase::withdrawing : RequestPhase::acquiring;
  if (request_.is_waiting() && !wait_.refuses_fifo() && !wait_.refuses_semaphore()) {
    ask();
  }
}

void LeaseKeeper::ask() {
  if (request_.is_given_up() || key_check_.is_running()) {
    return;
  }
  asked_at_ = request_.runtime.steady_now();
  if (replace_.is_due()) {
    replace_.send();
  } else {
    request_.driver->acquire(request_.options.try_once ? Patience::once : Patience::wait);
  }
}

void LeaseKeeper::give_up() {
  key_check_.cancel();
  if (request_.phase == RequestPhase::starting) {
    request_.phase = RequestPhase::canceled;
  } else if (request_.phase == RequestPhase::acquiring) {
    request_.phase = RequestPhase::withdrawing;
    if (has_postponed_save_) {
      write_observations(request_.driver->seen());
    }
  } else if (request_.phase == RequestPhase::holding) {
    request_.phase = RequestPhase::releasing;
  }
}

// The session has already begun to give up anything that it may still be granted.
void LeaseKeeper::turn_away(Error why) {
  give_up();
  wait_.refuse(std::move(why));
}

void LeaseKeeper::on_change(std::size_t server) {
  if (wait_.refuses_fifo() || wait_.refuses_servers()) {
    return;
  }
  const auto self = shared_from_this();  // The holder may destroy the lease when it is lost.
  const Cluster& cluster = request_.cluster;
  // A store that has lost its group may grant the lock again at any time, so the rest of the lease
  // protects nothing. There is nothing left to release either.
  const std::string why = request_.was_granted() ? explain_replaced_store(cluster) : "";
  if (!why.empty()) {
    release_.settle(fail(Errc::lease_lost, why));
    if (!request_.is_given_up()) {
      on_lost({why});
    }
    return;
  }
  if (request_.has_driver()) {
    request_.driver->recall(server);
    renewal_.on_servers_changed();
  }
  if (cluster.discovery().has_lost_majority()) {
    wait_.on_outage(cluster.servers().assembly().lost_majority());
  } else if (!request_.has_driver() && cluster.discovery().settled() && !cluster.group()) {
    wait_.on_outage(explain_no_group(cluster));
  }
}

void LeaseKeeper::on_event(const Event& event) {
  if (const auto* granted = std::get_if<Granted>(&event)) {
    on_granted(*granted);
  } else if (std::holds_alternative<Renewed>(event)) {
    on_renewed();
  } else if (const auto* lost = std::get_if<Lost>(&event)) {
    on_lost(*lost);
  } else if (std::holds_alternative<Stored>(event) || std::holds_alternative<NotStored>(event)) {
    writes_.on_answer(std::holds_alternative<Stored>(event));
  } else if (const auto* busy = std::get_if<Busy>(&event)) {
    on_busy(*busy);
  } else if (const auto* closed = std::get_if<Closed>(&event)) {
    on_closed(*closed);
  } else if (std::holds_alternative<NoQuorum>(event)) {
    on_no_quorum();
  } else if (const auto* released = std::get_if<Released>(&event)) {
    on_released(*released);
  } else if (std::holds_alternative<Amended>(event) || std::holds_alternative<NotAmended>(event)) {
    if (const auto refusal = replace_.on_answer(std::get_if<Amended>(&event))) {
      turn_away(*refusal);
    }
    request_.later([this] { ask(); });
  } else if (const auto* wanted = std::get_if<ReleaseRequested>(&event)) {
    renewal_.on_wanted(wanted_of(wanted->plea, wanted->newer));
  } else if (const auto* already = std::get_if<AlreadyDone>(&event)) {
    turn_away(was_done_by_other_command(already->job, request_.prepared.setup.command)
                  ? other_command_error(request_.name(), already->job)
                  : Error{Errc::done_already, done_text(already->job)});
  } else if (const auto* superseded = std::get_if<Superseded>(&event)) {
    turn_away(replace_.superseded_by(superseded->plea));
  } else if (std::holds_alternative<QueueFull>(event)) {
    takeover_->on_queue_full();
  } else if (std::holds_alternative<AlarmRaised>(event)) {
    const Error twins{Errc::store_damaged,
                      "two clients are using the same identity, possibly because a machine was "
                      "cloned; stop one of them"};
    wait_.refuse(twins);
    release_.settle(std::unexpected(twins));
  }
}

void LeaseKeeper::on_granted(const Granted& granted) {
  key_check_.cancel();
  if (const auto& record = request_.session().record();
      record && replace_.is_superseded_in(*record)) {
    turn_away(replace_.superseded_by(*record->newer));
  }
  if (request_.is_given_up()) {
    save_observations();
    request_.driver->release();
    return;
  }
  request_.facts->note_token(granted.token);
  if (renewal_.can_begin_with(granted)) {
    begin_lease();
  }
  renewal_.schedule_renewal();
  // The holder gets its lease first.
  request_.later([this, has_waited = granted.by_handover] { save_observations(has_waited); });
}

void LeaseKeeper::on_renewed() {
  if (request_.session().lease_deadline() && request_.was_granted()) {
    renewal_.publish_deadline();
  } else if (request_.session().lease_deadline() && request_.is_waiting()) {
    renewal_.schedule_renewal();  // The period depends on the lease, which now has its full length.
    begin_lease();
  }
}

// After a slow check, the lease begins with the next renewal.
void LeaseKeeper::on_key_checked() {
  if (request_.session().lease_deadline() && renewal_.can_begin_with({})) {
    begin_lease();
  }
}

// Without an error, on_released() requests the lock again.
void LeaseKeeper::give_back(std::optional<Error> why) {
  key_check_.cancel();
  renewal_.close();
  if (why) {
    turn_away(std::move(*why));
  }
  request_.driver->release();
}

void LeaseKeeper::begin_lease() {
  if (!key_check_.lets_job_start()) {
    return;
  }
  key_check_.cancel();
  request_.phase = RequestPhase::holding;
  local_place_.leave();
  renewal_.begin();
  const auto& record = request_.session().record();
  request_.facts->runs_other_command =
      record && is_other_command(*record, request_.prepared.setup.command);
  if (record && !request_.facts->runs_other_command &&
      needs_start_mark(
          *record, request_.job.once,
          std::chrono::floor<WallTime>(request_.runtime.wall_now().time_since_epoch()))) {
    request_.later([this] {
      writes_.add(&LockDriver::mark_start, request_.options.timeout, [](const Result<void>&) {});
    });
  }
  if (wait_.grant()) {
    INVARIANT(request_.facts->news().arm());
  }
  renewal_.report_wanted();
}

void LeaseKeeper::on_lost(const Lost& lost) {
  const std::string why = renewal_.on_lost(lost);
  key_check_.cancel();
  if (!request_.was_granted()) {
    // The grant came too late to be used, and the lock is still wanted.
    request_.driver->release();
    wait_.on_outage("the lock was granted, but " + why);
    return;
  }
  writes_.abandon(request_.facts->problems());
  if (const auto facts = request_.facts; facts->end(why)) {  // The holder may destroy the lease.
    facts->news().lost(why);
  }
}

void LeaseKeeper::on_busy(const Busy& busy) {
  save_observations(request_.is_waiting() && !request_.options.try_once);
  if (request_.is_nested_in(busy.record)) {
    pass_waiters();
    return;
  }
  const std::string why = wait_.on_busy(busy, takeover_->waits_for_holder());
  if (takeover_->ends_single_try(busy.record)) {
    wait_.refuse_as_busy(why);
  } else if (!request_.is_given_up()) {
    replace_.on_busy(busy.record);
    takeover_->on_busy(busy.record, why);
  }
}

// The waiters ahead may need the caller's outer hold to end, and that hold waits for this request.
// The request still gets a grant and a lease of its own, so only the order changes.
void LeaseKeeper::pass_waiters() {
  request_.enclosing.clear();
  request_.later([this] {
    if (request_.is_waiting()) {
      request_.driver->ignore_waiters();
      if (!takeover_->waits_for_holder()) {
        ask();
      }
    }
  });
}

void LeaseKeeper::on_closed(const Closed& closed) {
  if (request_.is_given_up()) {
    release_.settle(fail(Errc::held_by_other, closed_text(closed)));
    return;
  }
  if (closed.declined == Declined::set_back) {
    save_observations();
  }
  wait_.on_closed(closed);
}

// A single try is repeated if it has failed only because of slow servers or a single error.
void LeaseKeeper::on_no_quorum() {
  if (request_.was_granted()) {
    renewal_.on_failed();
  }
  if (wait_.refuses_servers() || !request_.is_waiting()) {
    return;
  }
  const auto deserves_another = [this, &cluster = request_.cluster, &name = request_.name()] {
    return deserves_another_attempt(cluster, name, wait_.started_at()) ||
           (had_transient_error(cluster, name, request_.runtime.steady_now() - asked_at_) &&
            !std::exchange(has_repeated_try_, true));
  };
  if (takeover_->waits_for_holder() || !deserves_another()) {
    wait_.on_outage(explain_no_quorum(request_.cluster, request_.name()).text);
  } else if (!request_.session()
                  .lease_deadline()) {  // Otherwise, it is waiting for its first renewal.
    request_.later([this] {
      if (wait_.is_pending()) {
        ask();
      }
    });
  }
}

// A request that is still waiting has given back a late grant, or has left a full queue.
void LeaseKeeper::on_released(const Released& released) {
  if (!request_.is_waiting()) {
    release_.on_released(released);
  } else if (!request_.options.try_once) {
    request_.later([this] {
      if (!request_.is_given_up() && !takeover_->checks_full_queue()) {
        request_.driver->acquire(Patience::wait);
      }
    });
  }
}

// The token is never postponed, because the detection of rollbacks depends on it.
void LeaseKeeper::save_observations(bool may_postpone) {
  Runtime& runtime = request_.runtime;
  const SeenLock seen = request_.driver->seen();
  auto due = request_.engine.seen().note(seen_file_, seen, runtime.steady_now());
  if (const auto& before = request_.prepared.seen;
      !seen.has_observations() && (!saved_.empty() || (before && before->has_observations()))) {
    due = SeenLocks::Due::all;  // This removes the lock's file.
  }
  const bool postpones = due == SeenLocks::Due::all && may_postpone &&
                         !request_.engine.seen().take_write(seen_file_, seen, runtime.steady_now());
  if (due == SeenLocks::Due::token || (postpones && seen.token.token != FencingToken{})) {
    runtime.run_latest_file_task(seen_file_ + " token",
                                 [context = context_, file = seen_file_, token = seen.token] {
                                   context->client.memory.remember_token(file, token);
                                   return Runtime::Task();
                                 });
  }
  if (postpones) {
    has_postponed_save_ = true;
  } else if (due == SeenLocks::Due::all) {
    write_observations(seen);
  }
}

void LeaseKeeper::write_observations(const SeenLock& seen) {
  has_postponed_save_ = false;
  std::string text = seen_text(seen);
  append(text, seen.token.token.value, seen.token.forgotten ? " forgotten" : "");
  if (text != saved_) {
    saved_ = std::move(text);
    request_.runtime.run_latest_file_task(seen_file_,
                                          [context = context_, file = seen_file_, seen] {
                                            context->client.memory.remember_seen(file, seen);
                                            return Runtime::Task();
                                          });
  }
}

}  // namespace dexlock
