// Starts a thread that no signal is delivered to: the program's own threads get them as without us.
//
// Threads: any.
#pragma once

#include <pthread.h>
#include <signal.h>

#include <thread>
#include <utility>

namespace dexlock {

class AllSignalsBlocked {
 public:
  AllSignalsBlocked() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
  }
  ~AllSignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  AllSignalsBlocked(const AllSignalsBlocked&) = delete;
  AllSignalsBlocked& operator=(const AllSignalsBlocked&) = delete;

 private:
  sigset_t before_;
};

// Throws std::system_error if there is no thread to be had.
template <class Function>
[[nodiscard]] std::thread start_quiet_thread(Function function) {
  const AllSignalsBlocked blocked;
  return std::thread(std::move(function));
}

}  // namespace dexlock
