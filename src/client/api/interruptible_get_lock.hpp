// What the commands need beyond get_lock(), such as for a call that is interrupted or never made.
//
// Threads: any; the call blocks.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "client/ops/reported_lease.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {

struct Interruption {
  // The call runs this before it requests a lock that the owner does not hold.
  std::function<void()> start_watching;
  std::function<bool()> has_happened;
};

struct TimedOutcome {
  GetOutcome outcome;
  std::optional<ReportedLease> lease{};  // This is set if the lock is held.
};

// Returns true if the success in `timed` is still valid. In that case, it only reads the clock, so
// call it after everything that can block. Otherwise, the owner gives up its lease, and the outcome
// becomes a loss with a reason.
[[nodiscard]] bool is_still_held(TimedOutcome& timed, const OneShotOptions& options);

// Releases a new grant if the interruption has happened by the end of the call.
[[nodiscard]] Result<TimedOutcome> get_lock_unless(const Interruption& interruption,
                                                   const OneShotOptions& options, Remarks& remarks);

// Works like get_lock(), but `options.patience` grows while the servers are slow. A call whose
// longer times are refused still renews the lease.
[[nodiscard]] Result<TimedOutcome> get_lock_patiently(const OneShotOptions& options,
                                                      Remarks& remarks);

// Records the calling program as an owner of the lock `name`, although get-lock has refused its
// arguments. A release-lock in that program's process would otherwise act for the program's caller.
void register_refused_owner(const std::string& name);

}  // namespace dexlock
