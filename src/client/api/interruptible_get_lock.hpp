// A get_lock() whose caller may be interrupted, and would then never learn of a new grant.
//
// Threads: any; the call blocks.
#pragma once

#include <functional>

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

}  // namespace dexlock
