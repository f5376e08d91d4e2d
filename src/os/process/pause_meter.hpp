// Notices that an event loop woke up much later than it planned, as it does after a suspend or
// SIGSTOP. The message about a lost lock can then name the pause instead of the lock servers.
//
// All times are on the clock that runs through suspend.
//
// Threads: one.
#pragma once

#include <chrono>
#include <optional>
#include <string>

namespace dexlock {

class PauseMeter {
 public:
  using nanoseconds = std::chrono::nanoseconds;

  // Call this before each wait. The loop plans to wake up at `wake_at` or earlier.
  void plan(nanoseconds now, nanoseconds wake_at);

  // Returns the reason to report for a lease of `timeout` that was last renewed at `renewed_at`.
  // `loss` is the reason that the lease itself gives, and is empty if it has not expired yet.
  [[nodiscard]] std::string explain_loss(const std::string& loss, nanoseconds now,
                                         nanoseconds renewed_at, nanoseconds timeout);

 private:
  void measure(nanoseconds now);

  std::optional<nanoseconds> wake_at_;
  nanoseconds pause_{};  // the length of the latest pause
  nanoseconds pause_ended_at_{};
};

}  // namespace dexlock
