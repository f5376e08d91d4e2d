// Lets one thread wait until another has finished something. Compared with a std::promise, this
// saves two allocations and a third of the system calls.
//
// Threads: one calls wait() once, and one calls post() once. The waiter may destroy the object as
//          soon as wait() has returned.
#pragma once

#ifdef __linux__
#include <semaphore.h>
#else
#include <future>
#endif

namespace dexlock {

class Wakeup {
 public:
#ifdef __linux__
  Wakeup() { ::sem_init(&semaphore_, 0, 0); }
  Wakeup(const Wakeup&) = delete;
  Wakeup& operator=(const Wakeup&) = delete;
  ~Wakeup() { ::sem_destroy(&semaphore_); }
  void post() { ::sem_post(&semaphore_); }
  // The caller must have disabled the cancellation of its thread.
  void wait() {
    while (::sem_wait(&semaphore_) != 0) {  // A signal has interrupted it.
    }
  }

 private:
  sem_t semaphore_{};
#else  // macOS has no unnamed semaphores.
  void post() { std::promise<void>(std::move(promise_)).set_value(); }
  void wait() { future_.wait(); }

 private:
  std::promise<void> promise_;
  std::future<void> future_ = promise_.get_future();
#endif
};

}  // namespace dexlock
