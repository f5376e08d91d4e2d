// The phase in which a client reads the servers' states without asking for the lock. The replies go
// into the LockView. They are observations, so the client decides nothing from them.
//
// Threads: none; the owner serializes calls.
#pragma once

#include "protocol/session/attempts.hpp"
#include "protocol/session/next_step.hpp"

namespace dexlock::phases {

class Inspecting {
 public:
  // Starts a read. It is called again after an outage, until a majority has replied.
  static NextStep attempt(SessionStep& step, Attempts& attempts) {
    attempts.read(step, Read{.long_queue = true});
    return Stay{};
  }

  static NextStep on_read(SessionStep& step) {
    step.report(LockRead{});
    return Finish{};
  }
};

}  // namespace dexlock::phases
