// The signals that `run` passes on, as a descriptor. They are blocked in the thread that makes this
// and in all that it starts. Those that the caller has ignored (nohup, a shell's background job)
// stay ignored: blocked, they would come all the same.
//
// Threads: one.
#pragma once

#include <signal.h>

#include <array>
#include <optional>

#include "cli/run/rules/program_result.hpp"
#include "os/platform/events.hpp"

namespace dexlock {

inline constexpr std::array kForwardedSignals{SIGHUP,  SIGINT,  SIGQUIT, SIGTERM,
                                              SIGUSR1, SIGUSR2, SIGWINCH};

class CaughtSignals {
 public:
  CaughtSignals() {
    sigset_t set;
    sigemptyset(&set);
    for (const int signal : kForwardedSignals) {
      struct sigaction now {};
      if (::sigaction(signal, nullptr, &now) == 0 && now.sa_handler != SIG_IGN) {
        sigaddset(&set, signal);
      }
    }
    ::pthread_sigmask(SIG_BLOCK, &set, &before_);
    reader_ = SignalReader(set);
    // Without a reader, blocked signals would be lost, so they keep their default action instead.
    if (reader_.fd() < 0) {
      ::pthread_sigmask(SIG_SETMASK, &before_, nullptr);
    }
  }
  CaughtSignals(const CaughtSignals&) = delete;
  CaughtSignals& operator=(const CaughtSignals&) = delete;

  [[nodiscard]] int fd() const { return reader_.fd(); }
  [[nodiscard]] std::optional<int> next() const { return reader_.next(); }

 private:
  sigset_t before_{};
  SignalReader reader_;
};

}  // namespace dexlock
