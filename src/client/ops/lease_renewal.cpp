#include "client/ops/lease_renewal.hpp"

#include <algorithm>

#include "base/invariant.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/ops/lost_writes.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {

// The short lease of a handover leaves no time to stop the work. After a slow grant, the first
// renewal may take as long again, and it must arrive before the work is stopped.
bool LeaseRenewal::can_begin_with(const Granted& granted) const {
  const auto& belief = request_.session().lease_deadline();
  return !granted.by_handover &&
         (!belief || elapsed_for_holder(belief->start(), request_.runtime.now()) <
                         stop_ladder(request_.prepared.setup.terms).degraded_at);
}

void LeaseRenewal::begin() {
  if (const auto& record = request_.session().record(); record && is_unfenced(record->last)) {
    const auto& group = request_.cluster.group();
    request_.facts->note_previous(group ? as_known_to(*group, *record->last) : *record->last);
  }
  publish_deadline();
}

void LeaseRenewal::publish_deadline() {
  const auto& belief = request_.session().lease_deadline();
  INVARIANT(belief);
  request_.facts->note_belief(*belief);
  is_overdue_ = has_failed_ = false;
  const bool starts_early =
      std::ranges::any_of(request_.cluster.config().servers,
                          [](const auto& server) { return server.capabilities.logs_in_slowly; });
  overdue_.set(request_.runtime.steady_now() + belief->remaining(request_.runtime.now()) -
               (starts_early ? belief->lease() / 10 * 7 : belief->lease() / 2));
}

void LeaseRenewal::schedule_renewal() {
  // If the servers do not push changes, on_wanted relies on renewals with this period.
  constexpr std::chrono::seconds kPollPeriod{1};
  const auto& belief = request_.session().lease_deadline();
  if (!belief) {
    return;
  }
  const bool polls = request_.job.on_wanted && !request_.cluster.servers().pushes();
  const Nanoseconds period =
      std::min<Nanoseconds>(belief->lease() / 5, polls ? kPollPeriod : belief->lease());
  const Nanoseconds left = period - elapsed_for_holder(belief->start(), request_.runtime.now());
  request_.engine.renewals().enter(place_, *request_.driver, period, left);
  if (left <= Nanoseconds(0)) {  // The grant was slow to arrive.
    request_.later([this] { request_.driver->renew(); });
  }
}

std::string LeaseRenewal::on_lost(const Lost& lost) {
  close();
  if (!lost.expired) {
    return lost.why;
  }
  publish_problems();
  return lost.why + request_.facts->problems();
}

void LeaseRenewal::close() {
  place_.leave();
  overdue_.cancel();
  is_overdue_ = false;
}

void LeaseRenewal::on_wanted(Wanted wanted) {
  unreported_.push_back(std::move(wanted));
  report_wanted();
}

void LeaseRenewal::report_wanted() {
  const auto report = request_.job.on_wanted;  // The holder may destroy the lease in this call.
  if (request_.was_granted() && report) {
    for (const Wanted& wanted : std::exchange(unreported_, {})) {
      report(wanted);
    }
  }
}

// A guarded command is stopped before its lease ends, but a program may use the whole lease.
Nanoseconds LeaseRenewal::time_to_stop() const {
  const auto& belief = request_.session().lease_deadline();
  const StopLadder ladder = stop_ladder({.lease = request_.options.timeout});
  const Nanoseconds left = belief ? belief->remaining(request_.runtime.now()) : Nanoseconds();
  const Nanoseconds margin = ladder.gone_by - ladder.signal_at;
  return left > margin ? left - margin : left;
}

void LeaseRenewal::on_overdue() {
  publish_problems();
  is_overdue_ = request_.session().lease_deadline().has_value();
  if (is_overdue_) {
    const Nanoseconds left = time_to_stop();
    const SteadyTime now = request_.runtime.steady_now();
    request_.cluster.discovery().hurry(now + left);
    repeat_failed(hurried_pause(left));
    overdue_.set(now + std::min<Nanoseconds>(request_.options.timeout / 12, hurried_pause(left)));
  }
}

void LeaseRenewal::on_failed() {
  has_failed_ = true;
  repeat_failed(hurried_pause(time_to_stop()));
}

// A renewal that is still open is not repeated, because that would add to an overload.
void LeaseRenewal::repeat_failed(Nanoseconds pause) {
  if (is_overdue_ && has_failed_ && request_.cluster.servers().has_majority()) {
    has_failed_ = false;
    place_.renew_early(pause);
  }
}

// A holder stops its work before the lease ends, so it needs the causes before then. A server that
// has just reconnected has nothing to report yet, and the earlier causes then stay.
void LeaseRenewal::publish_problems() {
  const auto period = request_.options.timeout / 12;
  std::string lines = server_problem_lines(request_.cluster, request_.name(), period);
  if (!lines.empty()) {
    request_.facts->note_problems(std::move(lines));
  }
}

}  // namespace dexlock
