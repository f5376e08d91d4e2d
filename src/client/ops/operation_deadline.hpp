// Decides when an operation gives up. This is the one place where a TimeLimit grows.
//
// Invariants:  a limit grows only while a majority may still answer, or the group is about to be
//              found elsewhere. Servers that refuse connections therefore cost no extra time. No
//              lease depends on these deadlines.
// Threads:     the event loop's.
#pragma once

#include <chrono>
#include <string>

#include "client/engine/timer.hpp"
#include "client/ops/time_limit.hpp"

namespace dexlock {

class Cluster;

class OperationDeadline {
 public:
  // The operation on the lock `name` starts now. It allows `silence` for the first reply of servers
  // that are not known to be slow yet.
  OperationDeadline(const Cluster& cluster, std::string name, TimeLimit limit,
                    std::chrono::nanoseconds silence = {});

  // Returns the time after which to call this again, or zero if the deadline has passed.
  [[nodiscard]] std::chrono::milliseconds next_check();

 private:
  const Cluster& cluster_;
  std::string name_;
  TimeLimit limit_;
  std::chrono::nanoseconds allowed_;  // It never shrinks, because a reconnect forgets a handshake.
  SteadyTime began_;
};

// Returns how long a holder with this timeout waits for the first reply of a slow server.
[[nodiscard]] std::chrono::nanoseconds tolerated_silence(std::chrono::nanoseconds timeout);

// Returns the timeout for a lease that the user does not choose. It is `usual` on fast servers.
[[nodiscard]] std::chrono::milliseconds brief_lease_for(const Cluster& cluster,
                                                        std::chrono::milliseconds usual);

// Returns true if a single try that started at `began` has failed only because the servers are
// slow, and has time for another attempt. Logins may take `login_limit` if that is longer than the
// usual limit for a handshake.
[[nodiscard]] bool deserves_another_attempt(const Cluster& cluster, const std::string& name,
                                            SteadyTime began,
                                            std::chrono::milliseconds login_limit = {});

}  // namespace dexlock
