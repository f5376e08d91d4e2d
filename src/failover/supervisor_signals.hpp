// The signals that a supervisor is told things by, as a descriptor: they interrupt nothing.
//
// Threads: one. Threads that are started later have them blocked as well.
#pragma once

#include <signal.h>

#include <optional>

#include "os/platform/events.hpp"

namespace dexlock {

class SupervisorSignals {
 public:
  // From here on they wait, also for another program that this process becomes.
  static void block() {
    const sigset_t set = all();
    ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
  }

  // Blocks them.
  SupervisorSignals() {
    block();
    reader_ = SignalReader(all());
  }

  // The next one that has come.
  [[nodiscard]] std::optional<int> take() const { return reader_.next(); }

  [[nodiscard]] int fd() const { return reader_.fd(); }

 private:
  static sigset_t all() {
    sigset_t set;
    sigemptyset(&set);
    for (const int signal :
         {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2, SIGQUIT, SIGCHLD, SIGPIPE}) {
      sigaddset(&set, signal);
    }
    return set;
  }

  SignalReader reader_;
};

}  // namespace dexlock
