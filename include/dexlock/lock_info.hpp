// Client::inspect() returns these. They describe a moment that has already passed, so use them for
// status pages and logs. Only acquiring a lock keeps other clients out.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "dexlock/reservation.hpp"
#include "dexlock/sharing.hpp"

namespace dexlock {

// A holder that has crashed is listed until another client takes over.
struct HolderInfo {
  std::uint64_t token = 0;
  std::string who{};  // This describes the holder as "user@host pid PID COMMAND", in any bytes.
  Sharing sharing{};
  std::chrono::milliseconds timeout{};
  // The servers' history has the time of the grant. Plain SSH servers keep no history.
  std::optional<std::chrono::system_clock::time_point> since{};
  // The store has received no renewal for this long. It may measure that with wall clocks. With
  // several holders, it knows that only if all have been silent for their timeouts.
  std::optional<std::chrono::milliseconds> silent_for{};
  // No client has this lease. It blocks the lock until a lease that the store may have forgotten
  // has ended, as after a database failover.
  bool is_stand_in = false;
};

struct WaiterInfo {
  std::string who{};
  Sharing sharing{};
};

struct LockInfo {
  std::vector<HolderInfo> holders{};  // This is empty if no client holds the lock.
  // These are the first 64 or so, in the order of the queue. Plain SSH servers may not list them.
  std::vector<WaiterInfo> waiters{};
  std::size_t waiter_count = 0;  // This includes the waiters that are not listed.
  std::vector<LockReservation> reservations{};
  std::string closed{};  // This is empty unless the lock grants nothing, as when it is frozen.
};

}  // namespace dexlock
