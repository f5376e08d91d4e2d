// The state that the parts of one get-lock call share. get_lock.cpp runs the steps of the call, and
// passes the driver's events to a GetLockAcquisition or a GetLockRenewal.
//
// Threads: the event loop's.
#pragma once

#include <chrono>
#include <string>

#include "client/ops/owner_operations.hpp"
#include "client/ops/time_limit.hpp"

namespace dexlock {

struct GetLockCall {
  enum class Denial {
    none,
    refused,  // The servers have refused the latest attempt.
    lost,     // The owner cannot use a hold that the servers may still list.
  };

  // Returns true if the caller has chosen the length of the call, so that no limit may grow.
  [[nodiscard]] bool is_strict() const { return options.patience && !is_monitor; }
  [[nodiscard]] TimeLimit limit(std::chrono::milliseconds usual) const {
    return is_strict() ? TimeLimit(usual) : TimeLimit::at_least(usual);
  }
  void confirm() {
    is_confirmed = true;
    reason.clear();
    is_warning = false;
  }

  Cluster& cluster;
  OwnedLock& lock;
  const OneShotOptions& options;
  bool is_monitor = false;  // See start_get_lock().

  bool is_confirmed = false;  // A majority has confirmed the hold during this call.
  Denial denial = Denial::none;
  std::string reason{};     // If this is not empty, the call reports that the lock is not held.
  bool is_warning = false;  // The reason is printed even without --verbose.
};

// After each event, this says what happens to the current step of the call.
enum class GetLockStep { continues, awaits_witnesses, ends };

}  // namespace dexlock
