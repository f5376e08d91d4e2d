// Events that a poll() loop can wait for: wake-ups, signals, the exit of a process, and deadlines.
//
// Threads: Waker any; the other objects one at a time.
#pragma once

#include <poll.h>
#include <signal.h>
#include <sys/types.h>

#include <chrono>
#include <optional>
#include <span>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

// Has a descriptor that is readable from wake() until clear().
class Waker {
 public:
  Waker();

  // Returns -1 if the constructor has failed, which has then set errno.
  [[nodiscard]] int fd() const { return fd_.get(); }
  void wake() const;
  void clear() const;

 private:
  UniqueFd fd_;
  UniqueFd write_end_;  // This is unused if one descriptor serves both purposes.
};

// Receives signals through a descriptor. The caller must block them in all threads first.
class SignalReader {
 public:
  SignalReader() = default;
  explicit SignalReader(const sigset_t& signals);

  // Returns -1 if the constructor has failed, which has then set errno.
  [[nodiscard]] int fd() const { return fd_.get(); }
  // Returns the next signal that has arrived. It does not wait.
  [[nodiscard]] std::optional<int> next() const;

 private:
  UniqueFd fd_;
};

// Returns a descriptor that becomes readable when the process exits, or -1 and errno.
[[nodiscard]] UniqueFd open_exit_fd(pid_t pid);

// Returns the poll() event that reports a closed peer even while there is unread data.
[[nodiscard]] short hang_up_event();

// Waits for descriptors until a moment on the boot clock. The timeout of poll() cannot do that by
// itself, because it stands still while the machine sleeps.
class BootTimer {
 public:
  BootTimer();

  // Works like poll(), and returns when boot_time() reaches `at` at the latest. It may return
  // early.
  void poll_until(std::span<pollfd> watched, std::chrono::nanoseconds at) const;

 private:
  UniqueFd fd_;
};

// Does the work of BootTimer without a timer, by checking the clock at short intervals.
void poll_in_steps(std::span<pollfd> watched, std::chrono::nanoseconds at);

}  // namespace dexlock
