// The steps of one get-lock call, and its outcome. The call renews the owner's lease or tries once
// to acquire the lock, and then removes any grant that it cannot use.
#include <algorithm>
#include <memory>
#include <utility>

#include "base/try.hpp"
#include "client/config/data_loss_advice.hpp"
#include "client/engine/semaphore_room.hpp"
#include "client/ops/assumed_delay.hpp"
#include "client/ops/get_lock_acquisition.hpp"
#include "client/ops/get_lock_renewal.hpp"
#include "client/ops/lock_operation.hpp"
#include "client/ops/owner_operations.hpp"
#include "client/ops/quiet_holders.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/standby_status.hpp"
#include "client/ops/stored_value.hpp"
#include "os/duration_text.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kWitnessLimit{1'000};   // A slower server has this long to connect.
constexpr milliseconds kTakeoverLimit{2'000};  // The eviction then has this long.
constexpr milliseconds kQuietLimit{1'000};  // The servers have this long to report a dead holder.

milliseconds in_ms(Nanoseconds span) { return std::chrono::duration_cast<milliseconds>(span); }

// The caller was told that it holds the lock, and its lease has ended since. A caller that began
// later has never been told: it has the name of an owner whose work is over.
bool has_lapsed(const OwnedLock& lock, Instant at) {
  const Saved& saved = lock.saved;
  return saved.token.value != 0 && !lock.is_held_at(at) && lock.owner.began &&
         *lock.owner.began <= saved.start.boot;
}

std::string lapsed_text(const Saved& saved, Instant at) {
  return "lost: TIMEOUT (" + duration_text(in_ms(saved.lease)) + ") expired " +
         duration_text(in_ms(-LeaseDeadline(saved.start, saved.lease).remaining(at))) +
         " before this call; call get-lock more often, or use a longer TIMEOUT. The next call will "
         "try to acquire the lock again";
}

std::string earlier_failure_text(const OwnedLock& lock) {
  const std::string cause = lock.state.renewal_failure(lock.saved.start);
  return cause.empty() ? "" : " | an earlier renewal failed: " + cause;
}

// Adds the current and the previous holder to `outcome`.
void name_holders(const GetLockCall& call, const Session& session, GetOutcome& outcome) {
  const Record record = session.record() && session.holds(call.cluster.runtime().now())
                            ? *session.record()
                            : newest_record(session);
  outcome.holder_token = latest_token(record, call.cluster.group()->epoch).value;
  if (!record.is_free()) {
    const Holder* mine = record.find(call.lock.saved.client);
    const Holder& holder = mine != nullptr ? *mine : record.holders.front();
    outcome.holder_token = holder.token.value;
    outcome.heartbeat = mine != nullptr ? session.saved().beat : 0;
    for (const auto& state : session.states()) {
      if (state && state->beats.contains(holder.token)) {
        outcome.heartbeat = std::max(outcome.heartbeat, state->beats.at(holder.token));
      }
    }
    if (!holder.ticket || outcome.heartbeat != 0) {  // Otherwise, the lock has only been offered.
      outcome.holder = who_or_id(holder.who, holder.client);
    }
  }
  if (record.last) {
    outcome.departed = who_or_id(record.last->who, record.last->client);
  }
}

class GetLock final : public LockOperation {
 public:
  GetLock(Engine& engine, OwnedLock& lock, const OneShotOptions& options, Remarks& remarks,
          Completion<GetOutcome> done, bool is_monitor)
      : LockOperation(engine, lock.name),
        call_{.cluster = engine.cluster(),
              .lock = lock,
              .options = options,
              .is_monitor = is_monitor},
        remarks_(remarks),
        done_(std::move(done)) {}

  void start() {
    OwnedLock& lock = call_.lock;
    lock.load(runtime());
    lock.is_new = lock.is_new || !lock.state.is_known();
    const Instant began = now();
    if (auto early = outcome_without_servers(began)) {
      later([this, early = std::move(*early)] { complete(done_, early); });
      return;
    }
    if (lock.is_held_at(began)) {
      renewal_.emplace(call_, began);
    }
    limit_ = renewal_ ? renewal_->limit() : call_.limit(get_lock_limit(call_.options));
    cluster().servers().set_purpose(
        renewal_ && lock.saved.record
            ? ConnectionPurpose{ConnectionPurpose::Kind::hold, lock.saved.group}
            : StandbyStatus(cluster(), lock.state).purpose());
    cluster().servers().expect_lease(name(), call_.options.timeout);
    if (!call_.is_strict()) {
      assumed_delay_.emplace(cluster(), lock);
    }
    run_step({.limit = limit_,
              .begin = [this] { on_group_known(); },
              .on_event = [this](const Event& event) { on_event(event); },
              .on_change = [this] { check_witnesses(); },
              .ends_if_hopeless = true,
              .awaits_slow_servers = renewal_ ? renewal_->time_despite_timeouts() : limit_.least},
             [this](bool) { after_attempt(); });
    if (renewal_) {
      hurry_within(renewal_->time_to_renew());
    }
  }

 private:
  using Denial = GetLockCall::Denial;

  std::optional<Result<GetOutcome>> outcome_without_servers(Instant at) {
    const OwnedLock& lock = call_.lock;
    if (has_lapsed(lock, at)) {
      TRY(lock.state.save(given_up(lock.saved)));
      remarks_.warnings.push_back(lapsed_text(lock.saved, at) + earlier_failure_text(lock));
      return GetOutcome{.reason = remarks_.warnings.back()};
    }
    if (!lock.is_held_at(at)) {  // Refusing a renewal would only stop running work.
      TRY(check_optional_key(call_.options.reservation_key));
      TRY(check_max_timeout(cluster().config(),
                            call_.options.timeout + call_.options.stop_timeout));
    }
    if (!lock.state.is_known()) {
      TRY(lock.state.save(lock.saved));
    }
    return std::nullopt;
  }

  void on_group_known() {
    OwnedLock& lock = call_.lock;
    const OneShotOptions& options = call_.options;
    const std::string& group = cluster().group()->id;
    if (lock.saved.group != group) {  // The saved state means nothing to these servers.
      lock.saved = Saved{.client = runtime().new_client_id(), .group = group};
    }
    if (!lock.saved.record) {
      renewal_.reset();
    }
    if (const auto same = renewal_ ? renewal_->check_mode() : Result<void>(); !same) {
      fail_step(same.error());
      return;
    }
    const Claim claim = claim_of(lock.saved.client, options.sharing);
    if (const auto fits = check_holder_room(cluster(), claim, options.timeout);
        !fits && !renewal_) {
      fail_step(fits.error());
      return;
    }
    const Terms terms{options.timeout, options.stop_timeout,
                      claim_lease(options.timeout, options.step), kDriftPpm};
    LockDriver& started =
        drive(claim, terms, options.step, lock.who, lock.state, options.reservation_key);
    started.resume(lock.saved);
    asked_at_ = runtime().steady_now();
    repeated_at_ = asked_at_;
    if (renewal_) {
      advance(renewal_->begin(started));
    } else {
      acquisition_.emplace(call_, started).attempt();
    }
  }

  void on_event(const Event& event) {
    if (const auto* closed = std::get_if<Closed>(&event)) {
      on_closed(*closed);
    } else if (const auto* lost = std::get_if<Lost>(&event)) {
      on_lost(*lost);
    } else if (std::holds_alternative<AlarmRaised>(event)) {
      fail_step(cloned_client_error());
    } else if (std::holds_alternative<NoQuorum>(event)) {
      on_no_quorum();
    } else {
      advance(renewal_ ? renewal_->on_event(*driver(), event) : acquisition_->on_event(event));
    }
  }

  void advance(GetLockStep step) {
    if (step == GetLockStep::ends) {
      end_step();
    } else if (step == GetLockStep::awaits_witnesses) {
      set_step_limit(kWitnessLimit);
    }
  }

  void on_closed(const Closed& closed) {
    call_.denial = Denial::refused;
    call_.reason = closed_text(closed);
    call_.is_warning = !may_open(closed);
    if (closed.declined == Declined::set_back) {
      call_.denial = Denial::lost;  // A fast ballot may have granted the lock.
      call_.reason += " | " + data_loss_advice(engine().context().config);
      fail_step(Error{Errc::bad_config, call_.reason});
    }
    end_step();
  }

  void on_lost(const Lost& lost) {
    call_.denial = Denial::lost;
    call_.is_warning = renewal_.has_value();
    call_.reason = "lost: " + lost.why +
                   server_problem_lines(cluster(), name(), call_.options.timeout / 5) +
                   (lost.expired ? earlier_cause() : "");
    end_step();
  }

  // A late reply to a renewal still counts, so a renewal is only repeated after an error or if it
  // has expired unsent during slow logins. While the call waits for slow servers, it also repeats a
  // renewal that was lost with a connection that is back.
  void on_no_quorum() {
    const bool repeats =
        had_transient_error(cluster(), name(), runtime().steady_now() - asked_at_) &&
        !std::exchange(has_repeated_, true);
    const bool renews = renewal_ && !renewal_->is_lengthening();
    const bool was_lost = renews && cluster().servers().has_reconnected_since(repeated_at_);
    const bool is_unsent = renews && cluster().servers().awaits_first_handshakes() &&
                           may_only_be_slow(cluster(), name());
    if (!repeats && !is_unsent &&
        !deserves_another_attempt(cluster(), name(), started_at(), limit_.least)) {
      end_step();
    } else if (acquisition_ && !call_.is_confirmed) {
      acquisition_->attempt();
    } else if ((repeats || is_unsent || was_lost) && driver()->session().holds(now())) {
      repeated_at_ = runtime().steady_now();
      driver()->renew();
    }
  }

  void check_witnesses() {
    if (acquisition_ && acquisition_->have_witnesses_connected()) {
      set_step_limit(call_.limit(kTakeoverLimit));
      acquisition_->attempt_with_witnesses();
    }
  }

  void after_attempt() {
    const bool may_continue = acquisition_ && !error();
    if (acquisition_ && call_.denial == Denial::lost) {
      // Other clients need not wait for a grant that this call cannot use, as after a pause.
      run_release_step(call_.limit(call_.options.patience ? kTidyLimit : kShortestCall),
                       [this](bool) { finish(); });
    } else if (may_continue && acquisition_->phase() == GetLockAcquisition::Phase::delaying) {
      run_step({.limit = call_.options.delay}, [this](bool) { request_after_delay(); });
    } else if (const Record* record = may_continue ? acquisition_->record_to_check() : nullptr) {
      check_holders(*record);
    } else {
      finish();
    }
  }

  // Returns what is left of the time that the caller has chosen.
  [[nodiscard]] milliseconds patience_left() const {
    const milliseconds used = in_ms(runtime().steady_now() - started_at());
    return std::max(limit_.least + call_.options.delay - used, milliseconds(1));
  }

  void request_after_delay() {
    run_step({.limit = call_.is_strict() ? TimeLimit(patience_left()) : limit_,
              .begin = [this] { acquisition_->end_delay(); },
              .on_event = [this](const Event& event) { on_event(event); },
              .on_change = [this] { check_witnesses(); }},
             [this](bool) { after_attempt(); });
  }

  // The call cannot wait for the takeover, because its caller may have other leases to renew.
  void check_holders(const Record& record) {
    const auto on_report = [this](bool is_dead) {
      if (is_dead) {
        acquisition_->report_dead_holder();
      }
      end_step();
    };
    const auto begin = [this, &record, on_report] {
      quiet_ = std::make_unique<QuietHolders>(cluster(), name(), record, on_report);
    };
    run_step({.limit = call_.limit(call_.is_strict()
                                       ? std::min<milliseconds>(patience_left(), kQuietLimit)
                                       : kQuietLimit),
              .begin = begin},
             [this](bool) {
               quiet_.reset();
               finish();
             });
  }

  void finish() {
    save_observations();
    if (renewal_ && !error()) {
      renewal_->check_terms();
    }
    if (call_.is_warning) {
      remarks_.warnings.push_back(call_.reason);
    }
    auto result = outcome();
    const bool has_failed = acquisition_ && !error() && !(result && result->held);
    if (const auto withdrawal = has_failed ? acquisition_->withdrawal() : std::nullopt) {
      withdraw_grant(*withdrawal, std::move(result));
    } else {
      complete(done_, std::move(result));
    }
  }

  // Saves what later calls need to know about the lock and the servers.
  void save_observations() {
    if (call_.is_confirmed) {
      driver()->observe_own_hold();
    }
    remember_seen();
    if (acquisition_ && call_.is_confirmed) {
      StandbyStatus(cluster(), call_.lock.state).clear();
    } else if (acquisition_ && call_.denial == Denial::refused) {
      StandbyStatus(cluster(), call_.lock.state).note_waiting(call_.options.step);
    }
    if (assumed_delay_ &&
        (call_.is_confirmed || (!call_.reason.empty() && call_.denial != Denial::lost))) {
      assumed_delay_->note_answer();
    } else if (assumed_delay_ && !renewal_ && !error()) {
      assumed_delay_->note_no_answer(call_.options.timeout);
    }
    if (renewal_ && renewal_->should_save_failure()) {
      call_.lock.state.set_renewal_failure(call_.lock.saved.start, failure().text);
    }
  }

  void withdraw_grant(const Alter& withdrawal, Result<GetOutcome> result) {
    const auto on_event = [this](const Event& event) {
      if (std::holds_alternative<Amended>(event) || std::holds_alternative<NotAmended>(event)) {
        end_step();
      }
    };
    acquisition_.reset();
    drop_driver();
    run_step({.limit = TimeLimit::at_least(kShortestCall),
              .begin = [this, withdrawal] { drive_as_bystander().amend(withdrawal); },
              .on_event = on_event,
              .ends_if_hopeless = true},
             [this, result = std::move(result)](bool) { complete(done_, result); });
  }

  Result<GetOutcome> outcome() {
    if (error()) {
      return std::unexpected(*error());
    }
    GetOutcome outcome{.reason = call_.reason};
    if (driver() != nullptr) {
      name_holders(call_, driver()->session(), outcome);
    }
    if (!call_.reason.empty() || report_hold(outcome)) {
      return outcome;
    }
    if (renewal_ ||
        call_.is_confirmed) {  // The caller has to stop, and no later call may undo that.
      static_cast<void>(call_.lock.state.save(
          given_up(driver() != nullptr ? driver()->session().saved() : call_.lock.saved)));
    }
    if (call_.is_confirmed) {
      outcome.reason =
          "the servers confirmed the lock, but too little of the lease is left to use it";
      return outcome;
    }
    Error why = failure();
    if (renewal_) {
      why.text = "lost: the lease cannot be renewed: " + why.text + earlier_cause();
    }
    return std::unexpected(std::move(why));
  }

  [[nodiscard]] std::string earlier_cause() const {
    return renewal_ && !has_explained_outage(cluster(), name()) ? earlier_failure_text(call_.lock)
                                                                : "";
  }

  // Returns false if too little of the lease is left. The lease has the length that is in the
  // record, whatever this call asks for.
  bool report_hold(GetOutcome& outcome) {
    const Saved saved = driver() != nullptr ? driver()->session().saved() : call_.lock.saved;
    if (saved.token.value == 0) {
      return false;
    }
    const LeaseDeadline lease(saved.start, saved.lease);
    const Nanoseconds left = lease.remaining(now());
    const Nanoseconds two_steps = 2 * call_.options.step;
    const Nanoseconds wanted =
        call_.is_confirmed ? std::min(two_steps, lease.lease() / 2) : two_steps;
    if (left.count() <= 0 || left < wanted) {
      return false;
    }
    // The cleanup and the output that follow may use up half of the margin.
    call_.lock.reported = ReportedLease{.deadline = lease, .margin = wanted / 2};
    outcome.held = true;
    outcome.left = in_ms(left);
    outcome.token = saved.token.value;
    if (driver() != nullptr) {
      outcome.reason = wanted_text(newest_record(driver()->session()), saved.token);
    }
    return true;
  }

  GetLockCall call_;
  Remarks& remarks_;
  Completion<GetOutcome> done_;
  // While the call drives the lock for its owner, exactly one of these two is set.
  std::optional<GetLockRenewal> renewal_;
  std::optional<GetLockAcquisition> acquisition_;
  TimeLimit limit_;
  SteadyTime asked_at_;
  SteadyTime repeated_at_;  // This equals asked_at_ until the renewal is repeated.
  bool has_repeated_ = false;
  std::optional<AssumedDelay> assumed_delay_;
  std::unique_ptr<QuietHolders> quiet_;
};

}  // namespace

Saved given_up(Saved saved) {
  saved.token = FencingToken{};
  saved.maybe_listed = true;
  saved.sticky.reset();
  return saved;
}

milliseconds get_lock_limit(const OneShotOptions& options) {
  return options.patience.value_or(std::max(3 * options.step, kShortestCall));
}

OperationHandle start_get_lock(Engine& engine, OwnedLock& lock, const OneShotOptions& options,
                               Remarks& remarks, Completion<GetOutcome> done, bool is_monitor) {
  return start_operation<GetLock>(engine, lock, options, remarks, std::move(done), is_monitor);
}

}  // namespace dexlock
