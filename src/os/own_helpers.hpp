// The processes that this one runs for its own ends, for example to reach a lock server: who ends
// all that it has started for others spares them, and what is below them.
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <set>

#include "os/mutex.hpp"
#include "os/of_this_process.hpp"

namespace dexlock {

class OwnHelpers {
 public:
  static OwnHelpers& instance() { return of_this_process<OwnHelpers>(); }
  // Adds what `start` starts before anybody can see it as a stranger; -1: nothing.
  template <class Start>
  void add_started(Start start) {
    const MutexLock lock(mutex_);
    if (const pid_t pid = start(); pid > 0) {
      pids_.insert(pid);
    }
  }
  void remove(pid_t pid) {
    const MutexLock lock(mutex_);
    pids_.erase(pid);
  }
  [[nodiscard]] std::set<pid_t> all() const {
    const MutexLock lock(mutex_);
    return pids_;
  }

 private:
  mutable Mutex mutex_;
  std::set<pid_t> pids_ GUARDED_BY(mutex_);
};

}  // namespace dexlock
