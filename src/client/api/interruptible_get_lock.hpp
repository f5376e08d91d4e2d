// What the commands need beyond get_lock(), such as for a call that is interrupted or never made.
//
// Threads: any; the call blocks.
#pragma once

#include <functional>
#include <string>

#include "dexlock/one_shot.hpp"

namespace dexlock {

struct Interruption {
  // The call runs this before it requests a lock that the owner does not hold.
  std::function<void()> start_watching;
  std::function<bool()> has_happened;
};

// Releases a new grant if the interruption has happened by the end of the call.
[[nodiscard]] Result<GetOutcome> get_lock_unless(const Interruption& interruption,
                                                 const OneShotOptions& options, Remarks& remarks);

// Works like get_lock(), but `options.patience` grows while the servers are slow. A call whose
// longer times are refused still renews the lease.
[[nodiscard]] Result<GetOutcome> get_lock_patiently(const OneShotOptions& options,
                                                    Remarks& remarks);

// Records the calling program as an owner of the lock `name`, although get-lock has refused its
// arguments. A release-lock in that program's process would otherwise act for the program's caller.
void register_refused_owner(const std::string& name);

}  // namespace dexlock
