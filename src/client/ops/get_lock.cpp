// One get-lock call: it renews the owner's lease, or tries once to acquire the lock.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/try.hpp"
#include "client/config/data_loss_advice.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/ops/assumed_delay.hpp"
#include "client/ops/lock_operation.hpp"
#include "client/ops/owner_operations.hpp"
#include "client/ops/quiet_holders.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/stored_value.hpp"
#include "os/duration_text.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/paxos/choose.hpp"
#include "protocol/record/change.hpp"
#include "protocol/record/longer_terms.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kAnswerTime{20};  // from the end of a call's patience to its exit status
constexpr milliseconds kWitnessLimit{1'000};   // A slower server has this long to connect.
constexpr milliseconds kTakeoverLimit{2'000};  // The eviction then has this long.
constexpr milliseconds kNoteTime{250};         // Saving the cause of a failure may take this long.
constexpr milliseconds kQuietLimit{1'000};  // The servers have this long to report a dead holder.

milliseconds in_ms(Nanoseconds span) { return std::chrono::duration_cast<milliseconds>(span); }

// The caller was told that it holds the lock, and its lease has ended since. A caller that began
// later has never been told: it has the name of an owner whose work is over.
bool has_lapsed(const OwnedLock& lock, Instant at) {
  const Saved& saved = lock.saved;
  return saved.token.value != 0 && !lock.is_held_at(at) && lock.owner.began &&
         *lock.owner.began <= saved.start.boot;
}

std::string mode_text(const Sharing& sharing) {
  if (sharing.mode == Sharing::Mode::permits) {
    return sharing_text(sharing);
  }
  return sharing.mode == Sharing::Mode::shared ? "in shared mode" : "in exclusive mode";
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

std::string busy_text(const Busy& busy, const Sharing& asked) {
  std::string text = held_text(busy.record, asked);
  if (busy.takeover) {
    text += "; if the holder is dead, the lock can be taken over in " +
            std::to_string(in_ms(*busy.takeover).count()) + " ms";
  }
  return text;
}

std::string dead_holder_text(const Record& record, const Sharing& asked, Nanoseconds takeover) {
  return fmt::format(
      "not acquired: the lock is {} | the holder has stopped renewing it, but get-lock has to "
      "observe that for another {} before it may take over | call get-lock again after that time, "
      "or use dex-lock run --try, which waits for it",
      held_text(record, asked),
      duration_text(std::chrono::floor<std::chrono::seconds>(takeover) + std::chrono::seconds(1)));
}

// Returns true if the newest value is a fast vote that a proposal could still overrule.
bool shows_unchosen_vote(const Session& session) {
  std::vector<State> known;
  for (const auto& state : session.states()) {
    if (state) {
      known.push_back(*state);
    }
  }
  const auto newest = std::ranges::max_element(known, {}, &State::accepted);
  return newest != known.end() && newest->accepted.fast != 0 &&
         !may_be_chosen(known, *newest, session.states().size());
}

class GetLock final : public LockOperation {
 public:
  GetLock(Engine& engine, OwnedLock& lock, const OneShotOptions& options, Remarks& remarks,
          Completion<GetOutcome> done, bool is_monitor)
      : LockOperation(engine, lock.name),
        lock_(lock),
        options_(options),
        remarks_(remarks),
        done_(std::move(done)),
        is_monitor_(is_monitor),
        is_strict_(options.patience && !is_monitor) {}

  void start() {
    lock_.load(runtime());
    lock_.is_new = lock_.is_new || !lock_.state.is_known();
    if (auto early = outcome_without_servers()) {
      later([this, early = std::move(*early)] { complete(done_, early); });
      return;
    }
    const Instant began = now();
    renews_ = lock_.is_held_at(began);
    needs_longer_ = renews_ && !is_as_long(terms_in_force(lock_.saved), asked_terms());
    limit_ = limit(began);
    cluster().servers().expect_lease(name(), options_.timeout);
    if (!is_strict_) {
      delay_.emplace(cluster(), lock_);
    }
    run_step({.limit = limit_,
              .begin = [this] { on_group_known(); },
              .on_event = [this](const Event& event) { on_event(event); },
              .on_change = [this] { check_witnesses(); },
              .ends_if_hopeless = true,
              .awaits_slow_servers = time_despite_timeouts(began)},
             [this](bool) { yielding_ ? acquire_after_delay() : release_if_lost(); });
    if (renews_) {
      hurry_within(time_to_renew(began));
    }
  }

 private:
  std::optional<Result<GetOutcome>> outcome_without_servers() {
    const Instant at = now();
    if (has_lapsed(lock_, at)) {
      TRY(lock_.state.save(given_up(lock_.saved)));
      remarks_.warnings.push_back(lapsed_text(lock_.saved, at) + earlier_failure_text(lock_));
      return GetOutcome{.reason = remarks_.warnings.back()};
    }
    const LocalFallback& fallback = engine().context().fallback;
    if (!lock_.is_held_at(at)) {  // Refusing a renewal would only stop running work.
      TRY(fallback.check(name()));
      TRY(check_optional_key(options_.reservation_key));
      TRY(check_max_timeout(cluster().config(), options_.timeout + options_.stop_timeout));
    }
    if (!lock_.state.is_known()) {
      if (auto warning = fallback.warning()) {
        remarks_.warnings.push_back(std::move(*warning));
      }
      TRY(lock_.state.save(lock_.saved));
    }
    return std::nullopt;
  }

  void acquire_after_delay() {
    run_step({.limit = options_.delay}, [this](bool) {
      run_step({.limit = limit_,
                .begin = [this] { try_to_acquire(); },
                .on_event = [this](const Event& event) { on_event(event); },
                .on_change = [this] { check_witnesses(); }},
               [this](bool) { release_if_lost(); });
    });
  }

  // If this call cannot use its grant, for example after a pause, others need not wait.
  void release_if_lost() {
    if (!lapsed_ || renews_ || driver() == nullptr) {
      should_check_holder() ? check_holder() : finish();
      return;
    }

    run_release_step(own_limit(options_.patience ? kTidyLimit : kShortestCall),
                     [this](bool) { finish(); });
  }

  // A loop takes over from a dead holder by itself, so its calls do not ask the servers each time.
  // The holder of a lock that this host has just observed is therefore not checked.
  [[nodiscard]] bool should_check_holder() const {
    if (is_monitor_ || !was_refused_ || !busy_ || !busy_->takeover || error()) {
      return false;
    }
    return lock_.is_new || !last_observed_ ||
           std::ranges::any_of(busy_->record.holders, [this](const Holder& holder) {
             return elapsed_for_observer(*last_observed_, now()) >=
                    holder.terms.lease + holder.terms.stop;
           });
  }

  // The call cannot wait for the takeover, because its caller may have other leases to renew.
  void check_holder() {
    const auto on_report = [this](bool is_dead) {
      if (is_dead) {
        reason_ = dead_holder_text(busy_->record, options_.sharing, *busy_->takeover);
        is_news_ = lock_.has_dead_rival = true;
      }
      end_step();
    };
    const auto begin = [this, on_report] {
      quiet_ = std::make_unique<QuietHolders>(cluster(), name(), busy_->record, on_report);
    };
    const milliseconds left =
        limit_.least + options_.delay - in_ms(runtime().steady_now() - started_at());
    run_step({.limit = own_limit(is_strict_ ? std::clamp(left, milliseconds(1), kQuietLimit)
                                            : kQuietLimit),
              .begin = begin},
             [this](bool) {
               quiet_.reset();
               finish();
             });
  }

  void finish() {
    if (fresh_ && driver() != nullptr) {
      driver()->observe_own_hold();
    }
    remember_seen();
    if (delay_ && (fresh_ || (!reason_.empty() && !lapsed_))) {
      delay_->note_answer();
    } else if (delay_ && !renews_ && !error()) {
      delay_->note_no_answer(options_.timeout);
    }
    if (needs_longer_ && reason_.empty() && !error()) {
      reason_ = not_lengthened_text(lock_.saved, asked_terms(),
                                    refusal_.empty() ? failure().text : refusal_);
      is_news_ = true;
    }
    if (is_news_) {
      remarks_.warnings.push_back(reason_);
    }
    note_failed_renewal();
    auto result = outcome();
    if (!(result && result->held) && may_have_left_grant()) {
      withdraw_grant(std::move(result));
    } else {
      complete(done_, std::move(result));
    }
  }

  // A slow write must not use up the time that the caller needs to keep the lock.
  void note_failed_renewal() {
    if (renews_ && !fresh_ && has_explained_outage(cluster(), name()) &&
        LeaseDeadline(lock_.saved.start, lock_.saved.lease).remaining(now()) >
            2 * options_.step + kNoteTime) {
      lock_.state.set_renewal_failure(lock_.saved.start, failure().text);
    }
  }

  // A caller that has chosen the length of the call leaves the grant to its next call.
  [[nodiscard]] bool may_have_left_grant() const {
    return !options_.patience && !renews_ && !lapsed_ && !was_refused_ && !error() &&
           driver() != nullptr && !driver()->session().proposed_grant().text.empty();
  }

  // The calls of an owner share one client ID. The work under an earlier hold that was lost may
  // still be stopping, so neither that hold nor a grant that has replaced it may be released.
  void withdraw_grant(Result<GetOutcome> result) {
    const Saved& before = lock_.saved;
    const auto change = [client = before.client, op = driver()->session().proposed_grant(),
                         is_first = before.token.value == 0 && !before.maybe_listed](
                            const Record& base, ReleaseSpec spec) {
      const Holder* mine = base.find(client);
      const bool is_new = mine != nullptr && mine->op == op && mine->mode == Mode::exclusive &&
                          !(base.last && base.last->client == client);
      spec.client = client;
      spec.token = mine != nullptr && (is_first || is_new) ? mine->token : FencingToken{};
      return release(base, std::move(spec));
    };
    const auto on_event = [this](const Event& event) {
      if (std::holds_alternative<Amended>(event) || std::holds_alternative<NotAmended>(event)) {
        end_step();
      }
    };
    drop_driver();
    run_step({.limit = TimeLimit::at_least(kShortestCall),
              .begin = [this, change] { drive_as_bystander().amend(Alter{.change = change}); },
              .on_event = on_event,
              .ends_if_hopeless = true},
             [this, result = std::move(result)](bool) { complete(done_, result); });
  }

  // The holder may be dead according to servers that are slower this time than they were before.
  // The call waits briefly for them, and then asks once more.
  void end_unless_dead(const Record& record) {
    if (asked_again_ || !driver()->awaits_witness(record)) {
      end_step();
      return;
    }
    held_by_dead_ = record;
    set_step_limit(kWitnessLimit);
  }

  void check_witnesses() {
    if (!held_by_dead_ || driver()->awaits_witness(*held_by_dead_)) {
      return;
    }
    held_by_dead_.reset();
    asked_again_ = true;
    for (std::size_t server = 0; server < cluster().size(); ++server) {
      driver()->recall(server);
    }
    set_step_limit(own_limit(kTakeoverLimit));
    yield_or_try();
  }

  // No limit grows if the caller has chosen the length of the call.
  [[nodiscard]] TimeLimit own_limit(milliseconds usual) const {
    return is_strict_ ? TimeLimit(usual) : TimeLimit::at_least(usual);
  }

  // A renewal ends while the caller can still rely on what is left. If it cannot any more, it ends
  // a STEP before the lease does, or half way: a caller that loses the lock needs time to stop.
  [[nodiscard]] milliseconds time_to_renew(Instant at) const {
    const milliseconds left =
        in_ms(LeaseDeadline(lock_.saved.start, lock_.saved.lease).remaining(at));
    const milliseconds spare = left - 2 * options_.step - kAnswerTime;
    return spare >= kAnswerTime ? spare : left - std::min(options_.step, left / 2);
  }

  [[nodiscard]] TimeLimit limit(Instant at) const {
    const TimeLimit longest = own_limit(get_lock_limit(options_));
    const milliseconds end = renews_ ? time_to_renew(at) : milliseconds::max();
    return {std::min(longest.least, end), std::min(longest.most, end)};
  }

  // If a renewal has timed out and another would use up half of the lease, this one waits as long
  // as it can for servers that may only be slow. Earlier ones give up, so that the work continues.
  [[nodiscard]] milliseconds time_despite_timeouts(Instant at) const {
    if (!renews_) {
      return limit_.least;
    }
    const bool is_urgent = elapsed_for_holder(lock_.saved.start, at) >= limit_.least &&
                           time_to_renew(at) + options_.step - limit_.least < lock_.saved.lease / 2;
    return is_urgent ? limit_.most : std::min(limit_.least, kSlowLoginLimit);
  }

  void on_group_known() {
    const std::string& group = cluster().group()->id;
    if (lock_.saved.group != group) {  // what is saved means nothing to these servers
      lock_.saved = Saved{.client = runtime().new_client_id()};
      lock_.saved.group = group;
      renews_ = needs_longer_ = false;
    }
    if (renews_ && holds_otherwise()) {
      return;
    }
    const Claim claim = claim_of(lock_.saved.client, options_.sharing);
    const Terms terms{options_.timeout, options_.stop_timeout,
                      claim_lease(options_.timeout, options_.step), kDriftPpm};
    LockDriver& started =
        drive(claim, terms, options_.step, lock_.who, lock_.state, options_.reservation_key);
    started.resume(lock_.saved);
    asked_at_ = runtime().steady_now();
    note_last_observation();
    if (needs_longer_ && !is_monitor_) {
      lengthen();
    } else if (needs_longer_ || (renews_ && started.session().holds(now()))) {
      started.renew();
    } else if (options_.delay.count() > 0) {
      started.view();
    } else {
      try_to_acquire();
    }
  }

  [[nodiscard]] Terms asked_terms() const {
    return {.lease = options_.timeout, .stop = options_.stop_timeout};
  }

  // A script's call does not renew the lease unless this succeeds. A loop whose times are always
  // refused would otherwise keep the lock without ever working.
  void lengthen() {
    is_lengthening_ = true;
    const Terms longer = longer_terms(terms_in_force(lock_.saved), asked_terms());
    if (const auto allowed = check_max_timeout(cluster().config(), longer.lease + longer.stop)) {
      driver()->lengthen();
    } else {
      refusal_ = allowed.error().text;
      end_step();
    }
  }

  void note_last_observation() {
    for (const auto& [grant, observer] : driver()->session().observers()) {
      for (const auto& sighting : observer.sightings()) {
        if (sighting && (!last_observed_ || last_observed_->boot < sighting->since.boot)) {
          last_observed_ = sighting->since;
        }
      }
    }
  }

  [[nodiscard]] bool owes_delay() const { return options_.delay.count() > 0 && !yielding_; }

  // A held lock is requested immediately, because the refusal keeps the caller in the queue.
  // An owner with an earlier hold always waits, since on_granted() must not release that hold.
  void yield_or_try() {
    const Session& session = driver()->session();
    if (owes_delay() && (session.may_be_had(now()) || shows_unchosen_vote(session) || renews_ ||
                         newest_record(session).find(lock_.saved.client) != nullptr)) {
      yielding_ = true;
      end_step();
    } else {
      try_to_acquire();
    }
  }

  // The lock can become free between the read and a request that was expected to be refused.
  // A takeover is kept, because a release would erase the name of the holder that needs fencing.
  void on_granted() {
    if (owes_delay() && !is_unfenced(driver()->session().record()->last)) {
      lapsed_ = true;
      reason_ =
          "not acquired: the lock became free during this call, and callers with a shorter delay "
          "go first; call again";
      end_step();
    } else {
      renew_if_due();
    }
  }

  // Success would tell the caller that it holds what it asked for.
  bool holds_otherwise() {
    const Saved& saved = lock_.saved;
    if (!saved.record || saved.record->find(saved.token) == nullptr) {
      return false;
    }
    const Sharing held = sharing_of(*saved.record, saved.token);
    if (held == options_.sharing) {
      return false;
    }
    fail_step(Error{Errc::bad_argument, "this owner already holds the lock " + mode_text(held) +
                                            "; release it before you acquire it " +
                                            mode_text(options_.sharing)});
    return true;
  }

  void on_event(const Event& event) {
    if (std::holds_alternative<Granted>(event) || std::holds_alternative<Renewed>(event)) {
      fresh_ = true;
      reason_.clear();
      std::holds_alternative<Granted>(event) ? on_granted() : on_renewed();
    } else if (std::holds_alternative<Stored>(event)) {  // A heartbeat follows.
      fresh_ = true;
      needs_longer_ = false;
    } else if (std::holds_alternative<NotStored>(event)) {
      refusal_ = kNoRoomForTerms;
      end_step();
    } else if (std::holds_alternative<LockRead>(event)) {
      yield_or_try();
    } else if (const auto* busy = std::get_if<Busy>(&event)) {
      was_refused_ = true;
      busy_ = *busy;
      lock_.rivals = busy->record.holders;
      reason_ = busy_text(*busy, options_.sharing);
      is_news_ = std::ranges::any_of(busy->record.reservations, [this](const Reservation& one) {
        return one.is_overdue(wall_time_of(runtime()));
      });
      end_unless_dead(busy->record);
    } else if (const auto* closed = std::get_if<Closed>(&event)) {
      was_refused_ = true;
      busy_.reset();
      reason_ = closed_text(*closed);
      is_news_ = !may_open(*closed);
      if (closed->declined == Declined::set_back) {
        lapsed_ = true;  // a fast ballot may have granted it
        reason_ += " | " + data_loss_advice(engine().context().config);
        fail_step(Error{Errc::bad_config, reason_});
      }
      end_step();
    } else if (const auto* lost = std::get_if<Lost>(&event)) {
      lapsed_ = true;
      is_news_ = renews_;
      reason_ = "lost: " + lost->why +
                server_problem_lines(cluster(), name(), options_.timeout / 5) +
                (lost->expired ? earlier_cause() : "");
      end_step();
    } else if (std::holds_alternative<AlarmRaised>(event)) {
      fail_step(cloned_client_error());
    } else if (std::holds_alternative<NoQuorum>(event)) {
      on_no_quorum();
    }
  }

  void on_renewed() {
    if (!needs_longer_) {
      end_step();
    } else if (!is_lengthening_) {
      lengthen();
    }
  }

  // After a slow grant, the rest of the lease may be too short for the next call to connect.
  void renew_if_due() {
    const auto lease = belief(now());
    if (!lease || lease->lease() < options_.timeout ||
        elapsed_for_holder(lease->start(), now()) <= lease->lease() / 5) {
      end_step();
      return;
    }
    driver()->renew();
  }

  // A late reply to a renewal still counts, so a renewal is only repeated after an error.
  void on_no_quorum() {
    const bool repeats =
        had_transient_error(cluster(), name(), runtime().steady_now() - asked_at_) &&
        !std::exchange(has_repeated_, true);
    if (!repeats && !deserves_another_attempt(cluster(), name(), started_at())) {
      end_step();
    } else if (is_trying_ && !fresh_) {
      try_to_acquire();
    } else if (repeats && driver()->session().holds(now())) {
      driver()->renew();
    }
  }

  void try_to_acquire() {
    is_trying_ = true;
    was_refused_ = false;
    driver()->acquire(Patience::once);
  }

  // The clock is read here once more, as the very last act: whatever happened in between, 0 is only
  // for a lease that still runs.
  Result<GetOutcome> outcome() {
    if (error()) {
      return std::unexpected(*error());
    }
    const Instant at = now();
    GetOutcome outcome{.reason = reason_};
    tell_who(outcome);
    const auto lease = belief(at);
    const Nanoseconds left = lease ? lease->remaining(at) : Nanoseconds(0);
    const Nanoseconds wanted = fresh_ && lease
                                   ? std::min<Nanoseconds>(2 * options_.step, lease->lease() / 2)
                                   : Nanoseconds(2 * options_.step);
    if (!lapsed_ && reason_.empty() && left.count() > 0 && left >= wanted) {
      outcome.held = true;
      outcome.left = in_ms(left);
      outcome.token =
          driver() != nullptr ? driver()->session().token().value : lock_.saved.token.value;
      if (driver() != nullptr) {
        outcome.reason = wanted_text(newest_record(driver()->session()), {outcome.token});
      }
      return outcome;
    }
    if (!reason_.empty()) {
      return outcome;
    }
    if (renews_ || fresh_) {  // the next call must not take back that the caller was told to stop
      static_cast<void>(lock_.state.save(
          given_up(driver() != nullptr ? driver()->session().saved() : lock_.saved)));
    }
    if (fresh_) {
      outcome.reason =
          "the servers confirmed the lock, but too little of the lease is left to use it";
      return outcome;
    }
    Error why = failure();
    if (renews_) {
      why.text = "lost: the lease cannot be renewed: " + why.text + earlier_cause();
    }
    return std::unexpected(std::move(why));
  }

  [[nodiscard]] std::string earlier_cause() const {
    return renews_ && !has_explained_outage(cluster(), name()) ? earlier_failure_text(lock_) : "";
  }

  void tell_who(GetOutcome& outcome) {
    if (driver() == nullptr) {
      return;
    }
    const Session& session = driver()->session();
    const Record record =
        session.record() && session.holds(now()) ? *session.record() : newest_record(session);
    outcome.holder_token = latest_token(record, cluster().group()->epoch).value;
    if (!record.is_free()) {
      const Holder* mine = record.find(lock_.saved.client);
      const Holder& holder = mine != nullptr ? *mine : record.holders.front();
      outcome.holder = who_or_id(holder.who, holder.client);
      outcome.holder_token = holder.token.value;
      outcome.heartbeat = mine != nullptr ? session.saved().beat : 0;
      for (const auto& state : session.states()) {
        if (state && state->beats.contains(holder.token)) {
          outcome.heartbeat = std::max(outcome.heartbeat, state->beats.at(holder.token));
        }
      }
    }
    if (record.last) {
      outcome.departed = who_or_id(record.last->who, record.last->client);
    }
  }

  // The lease has the length in the record, whatever this call asks for.
  [[nodiscard]] std::optional<LeaseDeadline> belief(Instant at) const {
    if (driver() != nullptr) {
      return driver()->session().lease_deadline();
    }
    return lock_.is_held_at(at) ? std::optional(LeaseDeadline(lock_.saved.start, lock_.saved.lease))
                                : std::nullopt;
  }

  OwnedLock& lock_;
  const OneShotOptions& options_;
  Remarks& remarks_;
  Completion<GetOutcome> done_;
  const bool is_monitor_;
  const bool is_strict_;
  TimeLimit limit_;
  SteadyTime asked_at_;
  bool has_repeated_ = false;
  std::optional<AssumedDelay> delay_;
  bool is_trying_ = false;    // The call has tried to acquire the lock, and has not only read it.
  bool renews_ = false;       // the caller holds the lock when the call begins
  bool was_refused_ = false;  // The servers have refused the latest attempt.
  bool fresh_ = false;
  bool lapsed_ = false;
  bool yielding_ = false;  // to those with a shorter delay
  std::string reason_;
  bool is_news_ = false;                // `reason_` is more than that somebody else is at work
  std::optional<Record> held_by_dead_;  // It is set while the call waits for slower servers.
  bool asked_again_ = false;
  bool needs_longer_ = false;  // The hold has shorter times than the caller asks for.
  bool is_lengthening_ = false;
  std::string refusal_;  // This says why the longer times cannot be stored.
  std::optional<Busy> busy_;
  std::optional<Instant> last_observed_;  // An earlier call on this host saw a holder change then.
  std::unique_ptr<QuietHolders> quiet_;
};

}  // namespace

Saved given_up(Saved saved) {
  saved.token = FencingToken{};
  saved.maybe_listed = true;
  saved.sticky.reset();
  return saved;
}

Terms terms_in_force(const Saved& saved) {
  const Holder* holder = saved.record ? saved.record->find(saved.token) : nullptr;
  return {.lease = in_ms(saved.lease),
          .stop = holder != nullptr ? holder->terms.stop : milliseconds()};
}

std::string not_lengthened_text(const Saved& saved, const Terms& asked, const std::string& cause) {
  const Terms held = terms_in_force(saved);
  const Terms longer = longer_terms(held, asked);
  return fmt::format(
      "cannot raise TIMEOUT and TIMEOUT2 from {} and {} to {} and {}: {} | stop the work, or call "
      "again with the earlier times, which still apply",
      duration_text(held.lease), duration_text(held.stop), duration_text(longer.lease),
      duration_text(longer.stop), cause);
}

milliseconds get_lock_limit(const OneShotOptions& options) {
  return options.patience.value_or(std::max(3 * options.step, kShortestCall));
}

OperationHandle start_get_lock(Engine& engine, OwnedLock& lock, const OneShotOptions& options,
                               Remarks& remarks, Completion<GetOutcome> done, bool is_monitor) {
  return start_operation<GetLock>(engine, lock, options, remarks, std::move(done), is_monitor);
}

}  // namespace dexlock
