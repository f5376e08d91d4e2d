#include "client/ops/lock_wait.hpp"

#include <algorithm>
#include <iterator>
#include <ratio>

#include "client/config/data_loss_advice.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/engine/semaphore_room.hpp"
#include "client/ops/lost_writes.hpp"
#include "client/ops/record_description.hpp"
#include "os/duration_text.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock {
namespace {

// A single try waits this long for the group, which is enough for a slow login and for a usual
// membership change. Copying very many locks can take minutes.
constexpr std::chrono::seconds kTryGroupLimit{16};
constexpr TimeLimit kRefusalCheckLimit = TimeLimit::at_least(std::chrono::seconds(5));
constexpr TimeLimit kLastTryLimit = TimeLimit::at_least(std::chrono::seconds(2));
// A network can forget an idle connection without telling either end. A single try replaces a
// connection after this much silence, well before its requests time out.
constexpr std::chrono::seconds kTrySilenceLimit{2};
// A server and a client's files do not get their new credentials at the same moment.
constexpr std::chrono::seconds kRotationTolerated{30};
// An announcement takes a minute. If it fails, the request itself reports the cause.
constexpr std::chrono::seconds kAnnouncementLimit{75};
constexpr std::chrono::milliseconds kAnnouncementPoll{500};

bool is_held_without_heartbeat(const std::optional<State>& state) {
  return state && !record_of(*state).is_free() &&
         std::ranges::none_of(record_of(*state).holders, [&](const Holder& holder) {
           return state->beats.contains(holder.token) && state->beats.at(holder.token) > 0;
         });
}

}  // namespace

bool LockWait::start(Completion<void> done) {
  outcome_.emplace(request_.runtime, std::move(done));
  started_at_ = request_.runtime.steady_now();
  if (options_.wait) {
    set_limit(*options_.wait);
    cluster_.discovery().note_wait(*options_.wait);
  }
  const auto longest = options_.timeout + options_.stop_timeout;
  if (is_stopped_) {
    stop();
  } else if (request_.engine.users() >= kLeasesMax) {
    refuse(too_many_leases());
  } else if (const auto allowed = check_max_timeout(cluster_.config(), longest); !allowed) {
    refuse(allowed.error());
  } else if (options_.try_once) {
    silence_timer_.set(started_at_ + kTrySilenceLimit);
  }
  return is_pending();
}

void LockWait::check_connections() {
  if (is_pending()) {
    cluster_.discovery().replace_dead_connections(started_at_, kTrySilenceLimit);
    silence_timer_.set_after(std::chrono::milliseconds(kTrySilenceLimit) / 4);
  }
}

void LockWait::stop() {
  is_stopped_ = true;
  if (outcome_) {
    refuse({Errc::outcome_unknown, "the client was stopped while waiting for the lock"});
  }
}

void LockWait::refuse_as_busy(const std::string& why) {
  refuse({is_blocked_ ? Errc::no_quorum : Errc::held_by_other, why});
}

bool LockWait::awaits_announcement(std::function<void()> again) {
  const ConnectionState& server = cluster_.servers()[0].state;
  const SteadyTime now = request_.runtime.steady_now();
  const auto span =
      std::max(options_.timeout, claim_lease(options_.timeout)) + options_.stop_timeout;
  const bool may_wait = server.connected && is_pending() && now < started_at_ + kAnnouncementLimit;
  if (std::string why = may_wait ? server.link->announce_span(span) : ""; !why.empty()) {
    pause_limit();
    note_obstacle(Obstacle::stand_in, why);
    set_reason({.why = std::move(why), .outage = true});
    after_announcement_ = std::move(again);
    announcement_timer_.set_after(kAnnouncementPoll);
    return true;
  }
  if (std::exchange(after_announcement_, nullptr)) {
    started_at_ = now;
    obstacle_.reset();
    reason_.clear();
    options_.wait ? set_limit(*options_.wait) : limit_single_try();
  }
  return false;
}

bool LockWait::grant() {
  warning_timer_.cancel();
  request_.engine.wait_warnings().note_grant();
  return outcome_->settle({});
}

bool LockWait::refuses_fifo() {
  if (request_.was_granted() || !options_.fifo || !cluster_.servers().lacks_queue()) {
    return false;
  }
  refuse({Errc::bad_config,
          "first-come, first-served order requires lock servers that keep a queue, such as "
          "native servers, local directories, or SSH hosts that have dex-lock installed"});
  return true;
}

bool LockWait::refuses_semaphore() {
  const auto fits = check_holder_room(cluster_, request_.prepared.setup.claim, options_.timeout);
  if (!fits) {
    refuse(fits.error());
  }
  return !fits;
}

bool LockWait::refuses_servers() {
  std::size_t refused = 0;
  std::optional<Error> why;
  for (std::size_t server = 0; !request_.was_granted() && server < cluster_.size(); ++server) {
    const auto view = cluster_.view(server, request_.name());
    if (view.down && must_correct(view.down->code)) {
      ++refused;
      why = Error{view.down->code, (why ? why->text + " | " : "") + view.down->text};
    }
  }
  if (!why || cluster_.size() - refused >= majority(cluster_.size())) {
    return false;
  }
  if (awaits_new_credentials()) {
    note_obstacle(Obstacle::outage, why->text);
    return false;
  }
  refuse(*why);
  return true;
}

bool LockWait::refuses_permanent_error() {
  auto error = permanent_refusal_.find(request_.has_driver() ? &request_.name() : nullptr);
  if (error) {
    refuse(*error);
  }
  return error.has_value();
}

void LockWait::note_obstacle(Obstacle obstacle, std::string why) {
  obstacle_.emplace(obstacle, std::move(why));
  if (warned_of_ != obstacle && warning_timer_.expiry() == SteadyTime::max()) {
    warning_timer_.set_after(kWaitWarningDelay);
  }
}

void LockWait::warn_of_obstacle() {
  if (is_pending() && obstacle_ && warned_of_ != obstacle_->first) {
    WaitWarnings& warnings = request_.engine.wait_warnings();
    if (const auto later = warnings.warn(obstacle_->first, request_.name(), obstacle_->second,
                                         request_.runtime.steady_now())) {
      warning_timer_.set(*later);
    } else {
      warned_of_ = obstacle_->first;
    }
  }
}

bool LockWait::awaits_new_credentials() {
  // Without a driver, the request is queued behind others of this process.
  const bool have_worked = request_.has_driver() ? request_.driver->has_had_access()
                                                 : cluster_.group() && !reason_.empty();
  if (options_.try_once || !have_worked || !is_pending()) {
    return false;
  }
  const SteadyTime now = request_.runtime.steady_now();
  if (std::exchange(last_refusal_, now) < now - kRotationTolerated) {
    first_refusal_ = now;
  }
  const SteadyTime end = first_refusal_ + kRotationTolerated;
  if (now < end) {
    cluster_.discovery().hurry(end);
  }
  return now < end;
}

// An external store can show a grant that it has never confirmed, as PostgreSQL does while its
// synchronous standby is missing. The client that asked for that grant is not running its job. Only
// a heartbeat of the holder or another write shows that the store works.
void LockWait::verify_refusal(Error refusal, Completion<void> done) {
  if (refusal.code != Errc::held_by_other || !options_.strict_busy || !request_.has_driver() ||
      !cluster_.servers().capabilities(0).shows_unconfirmed_writes ||
      !cluster_.servers()[0].state.connected ||
      !is_held_without_heartbeat(request_.session().states().front())) {
    done(std::unexpected(std::move(refusal)));
    return;
  }
  verified_refusal_ = std::make_shared<PendingOutcome>(request_.runtime, std::move(done));
  verified_refusal_->expire_at(request_.deadline_for(kRefusalCheckLimit),
                               [this] { return explain_no_quorum(cluster_, request_.name()); });
  const auto on_result = [weak = std::weak_ptr(verified_refusal_), refusal](const Told& told) {
    // A client may be allowed to use this lock, but not to make a test write.
    const auto* fault = std::get_if<Fault>(&told);
    const bool is_outage = fault != nullptr && (fault->kind == FaultKind::full ||
                                                fault->kind == FaultKind::unreachable);
    if (const auto outcome = weak.lock()) {
      outcome->settle(std::unexpected(is_outage ? Error{Errc::no_quorum, fault->text} : refusal));
    }
  };
  cluster_.servers()[0].state.link->ask(TryCommit{}, on_result);
}

void LockWait::set_limit(std::chrono::milliseconds limit) {
  if (is_pending()) {
    limit_timer_.set_after(limit);
  }
}

void LockWait::pause_limit() {
  paused_limit_ = is_in_last_try_ ? request_.runtime.steady_now() : limit_timer_.expiry();
  limit_timer_.cancel();
  outcome_->cancel_expiry();
}

void LockWait::on_limit() {
  if (!is_pending()) {
    return;
  }
  is_in_last_try_ = request_.has_driver() && !has_outage(cluster_, request_.name()) &&
                    request_.driver->request_last_try();
  if (is_in_last_try_) {
    outcome_->expire_at({cluster_, request_.name(), kLastTryLimit},
                        [this] { return timeout_error(); });
  } else {
    refuse(timeout_error());
  }
}

void LockWait::limit_single_try() {
  if (!request_.has_driver() && options_.try_once && !options_.wait && is_pending()) {
    const auto limit =
        admission_.waits() ? TimeLimit(kTryGroupLimit) : TimeLimit::at_least(kTryGroupLimit);
    outcome_->expire_at({cluster_, request_.name(), limit}, [this] { return timeout_error(); });
  }
}

void LockWait::on_admitted() {
  if (options_.try_once && !options_.wait) {
    outcome_->cancel_expiry();
  }
}

std::chrono::milliseconds LockWait::time_left() const {
  using std::chrono::milliseconds;
  const auto waited = std::chrono::floor<milliseconds>(request_.runtime.steady_now() - started_at_);
  return options_.wait.value_or(waited) > waited ? *options_.wait - waited : milliseconds(0);
}

void LockWait::set_reason(Waiting waiting) {
  reason_ = waiting.why;
  report(std::move(waiting));
}

std::string LockWait::on_busy(const Busy& busy, bool keeps_waiting) {
  reason_is_outage_ = false;
  last_refusal_ = SteadyTime::min();
  std::string why = held_text(busy.record, options_.sharing);
  if (why == "free") {
    why += ", but earlier waiters come first";
  }
  is_blocked_ = is_blocked_by_stand_in(busy.record) && !request_.session().is_kept_out(busy.record);
  const std::string failover = is_blocked_ ? failover_wait_text(cluster_) : "";
  if (!failover.empty()) {
    why = failover;
  } else if (busy.takeover && is_blocked_) {
    // The time is rounded, because callers print the reason whenever it changes.
    using Steps = std::chrono::duration<std::int64_t, std::deca>;
    why += ", for up to " + duration_text(std::chrono::floor<Steps>(*busy.takeover) + Steps(1)) +
           " more";
  }
  if (is_blocked_ && is_limited_failover_wait(cluster_.config(), busy.record) &&
      (options_.try_once || options_.wait || request_.job.waiting_max)) {
    why += "; keep retrying on this host, or wait without a limit";
  }
  obstacle_.reset();
  if (is_blocked_) {
    note_obstacle(Obstacle::stand_in, why);
  } else if (busy.record.is_free() && busy.record.gate.state != GateState::open) {
    note_obstacle(Obstacle::closed_lock, why);
  }
  if (keeps_waiting) {
    const auto& reserved = busy.record.reservations;
    Waiting waiting{.why = why,
                    .reserved = !reserved.empty(),
                    .reserved_for_caller = std::ranges::count(reserved, options_.reservation_key,
                                                              &Reservation::key) > 0,
                    .kept_out = request_.session().is_kept_out(busy.record)};
    waiting.outage = is_blocked_;
    if (busy.takeover && failover.empty()) {
      waiting.takeover = std::chrono::ceil<std::chrono::milliseconds>(*busy.takeover);
    }
    std::ranges::transform(busy.record.holders, std::back_inserter(waiting.holders),
                           [](const Holder& holder) { return holder.token.value; });
    set_reason(std::move(waiting));
  }
  if (is_in_last_try_) {
    refuse(timeout_error());
  }
  return why;
}

void LockWait::on_closed(const Closed& closed) {
  reason_is_outage_ = is_blocked_ = false;
  const std::string why = closed_text(closed);
  const std::string& name = request_.name();
  if (closed.declined == Declined::set_back) {
    refuse({Errc::bad_config, why + " | " + data_loss_advice(cluster_.config())});
  } else if (options_.try_once || !closed.waits) {
    const Gate& gate = closed.record.gate;
    const bool frozen = gate.state == GateState::hold && !is_note_of_migration(gate.note);
    const char* verb = gate.state == GateState::moved ? " has " : " is ";
    refuse(
        {options_.strict_busy && !may_open(closed) ? Errc::bad_config : Errc::held_by_other,
         (gate.state == GateState::open ? "" : "lock " + name + verb) + why +
             (frozen ? "; to allow it to be acquired again, run dex-lock unfreeze " + name : "")});
  } else {
    note_obstacle(Obstacle::closed_lock, why);
    set_reason({.why = why});
  }
}

void LockWait::on_outage(const std::string& why) {
  if (!request_.is_waiting() || refuses_permanent_error()) {
    return;
  }
  if (options_.try_once) {
    refuse({Errc::no_quorum, why});
  } else {
    reason_is_outage_ = true;
    note_obstacle(Obstacle::outage, why);
    set_reason({.why = why, .outage = true});
  }
}

// The session repeats a failed write without an event, because that write may have taken effect.
void LockWait::on_fault() {
  if (is_pending() && !refuses_servers() && !refuses_permanent_error() && !options_.try_once &&
      has_outage(cluster_, request_.name())) {
    std::string why = explain_no_quorum(cluster_, request_.name()).text;
    note_obstacle(Obstacle::outage, why);
    report({.why = std::move(why), .outage = true});
  }
}

void LockWait::report(Waiting waiting) const {
  if (!options_.on_wait) {
    return;
  }
  waiting.name = request_.name();
  waiting.servers = cluster_.size();
  waiting.queues = !cluster_.servers().lacks_queue();
  for (std::size_t server = 0; server < cluster_.size(); ++server) {
    const auto view = cluster_.view(server, request_.name());
    waiting.answering += view.greeting && !view.down ? 1U : 0U;
  }
  if (request_.has_driver()) {
    waiting.before = request_.session().rank();
  }
  options_.on_wait(waiting);
}

Error LockWait::timeout_error() const {
  if (!cluster_.group()) {
    return {Errc::no_quorum, explain_no_group(cluster_)};
  }
  if (admission_.waits()) {
    return not_admitted_in_time();
  }
  const std::string late = "not acquired in time";
  const Session* const session = request_.has_driver() ? &request_.session() : nullptr;
  const bool is_failing = has_outage(cluster_, request_.name());
  if (reason_is_outage_ && !is_failing) {
    return {Errc::no_quorum, late + ": " + reason_};
  }
  // Without a reason, the lock is only busy if a majority has answered and another client has it.
  const auto is_contended = [&] {
    const Record record = newest_record(*session);
    const auto answers = std::ranges::count_if(session->states(),
                                               [](const auto& state) { return state.has_value(); });
    return static_cast<std::size_t>(answers) >= majority(cluster_.size()) && !record.is_free() &&
           record.find(request_.driver->client()) == nullptr;
  };
  if (is_failing || (reason_.empty() && (session == nullptr || !is_contended()))) {
    const Error outage = explain_no_quorum(cluster_, request_.name(), session);
    return {Errc::no_quorum, late + ": " + outage.text};
  }
  // A request that has had no reply of its own may be queued behind others of this process.
  const std::string failover = failover_wait_text(cluster_);
  const bool is_blocked = session == nullptr ? !failover.empty()
                          : reason_.empty()  ? is_blocked_by_stand_in(newest_record(*session))
                                             : is_blocked_;
  const std::string& why = is_blocked && !failover.empty() ? failover : reason_;
  return {is_blocked ? Errc::no_quorum : Errc::held_by_other,
          late + (why.empty() ? "" : ": " + why)};
}

}  // namespace dexlock
