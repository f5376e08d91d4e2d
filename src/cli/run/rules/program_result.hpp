// How a program that `run` has supervised came to its end. A program is the command, or a hook that
// runs under the lock before it.
//
// Threads: plain values.
#pragma once

#include <optional>
#include <string>

#include "dexlock/exit_status.hpp"

namespace dexlock {

// These signals have the same numbers on every supported system.
inline constexpr int kSighup = 1;
inline constexpr int kSigint = 2;
inline constexpr int kSigquit = 3;
inline constexpr int kSigkill = 9;
inline constexpr int kSigterm = 15;

// Returns true for the signals that terminate `run` while it has no program to forward them to.
[[nodiscard]] constexpr bool ends_the_wait(int signal) {
  return signal == kSighup || signal == kSigint || signal == kSigquit || signal == kSigterm;
}

// A process either exits with a code, or is terminated by a signal.
struct Termination {
  int code = 0;
  int signal = 0;

  [[nodiscard]] static constexpr Termination with(ExitStatus status) {
    return {.code = static_cast<int>(status)};
  }
  [[nodiscard]] constexpr int shell_status() const { return signal != 0 ? 128 + signal : code; }
  friend bool operator==(const Termination&, const Termination&) = default;
};

struct ProgramResult {
  enum class Fate {
    exited,        // `run` did not stop it.
    start_failed,  // `status` is then the exit status of `run`.
    too_late,      // The lock was lost before it could start.
    lost,          // The lock was lost, and all its processes were gone in time.
    lost_late,     // It may have overlapped with the next holder.
    replaced,
    ran_too_long
  };

  Fate fate = Fate::exited;
  Termination status{};
  std::optional<int> received_signal{};  // This is a signal that asked `run` itself to terminate.
  std::string replaced_by{};
  bool was_revoked = false;  // The servers ended the lease before this machine's clocks did.

  // A command that was asked to terminate may exit with 0 before its work is complete. SIGHUP is
  // different: a command that survives it has treated it as a request to reload.
  [[nodiscard]] bool was_interrupted() const {
    return received_signal && *received_signal != kSighup;
  }
};

}  // namespace dexlock
