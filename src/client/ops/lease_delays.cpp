// How a lease deals with replies that are late: how long it waits, and which causes it reports.
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "client/engine/quorum_status.hpp"
#include "client/ops/lease_loop.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {

// Servers that have left a renewal unanswered have already used part of their time.
OperationDeadline LeaseLoop::deadline_for(TimeLimit limit) const {
  const Terms& terms = prepared_.setup.terms;
  Nanoseconds silence{};
  if (taken_ && facts_) {
    silence = std::min(tolerated_silence(terms.lease),
                       stop_ladder(terms).degraded_at - facts_->elapsed());
  }
  limit.most = std::min(limit.most, 2 * terms.lease);
  return {cluster_, name_, limit, silence};
}

// The first renewal may take as long as the grant did, and must arrive before the work is stopped.
bool LeaseLoop::is_grant_too_old() const {
  const auto& belief = driver_->session().belief();
  return belief && elapsed_for_holder(belief->start(), runtime_.now()) >=
                       stop_ladder(prepared_.setup.terms).degraded_at;
}

bool LeaseLoop::repeats_slow_try() {
  if (!options_.try_once || taken_ || given_up_ || outlasts_ ||
      !deserves_another_attempt(cluster_, name_, asked_at_)) {
    return false;
  }
  if (!driver_->session().belief()) {  // Otherwise, the lease is waiting for its first renewal.
    later([](LeaseLoop& self) {
      if (!self.given_up_ && !self.acquiring_->settled()) {
        self.ask();
      }
    });
  }
  return true;
}

void LeaseLoop::note_belief(const Belief& belief) {
  facts_->note_belief(belief);
  renewal_overdue_.set(runtime_.steady_now() + belief.remaining(runtime_.now()) -
                       belief.lease() / 2);
}

// A holder stops its work before the lease ends, so it needs the causes before then. A server that
// has just reconnected has nothing to report yet, and the earlier causes then stay.
void LeaseLoop::publish_problems() {
  const auto period = options_.timeout / 12;
  if (std::string lines = server_problem_lines(cluster_, name_, period); !lines.empty()) {
    facts_->note_problems(std::move(lines));
  }
  if (driver_->session().belief()) {
    renewal_overdue_.set_after(period);
  }
}

Error LeaseLoop::with_causes(Errc code, const std::string& text) const {
  return {code, text + server_problem_lines(cluster_, name_, {})};
}

}  // namespace dexlock
