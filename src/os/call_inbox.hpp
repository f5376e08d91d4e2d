// Calls that other threads make on this one.
//
// Threads: put() any; the rest one.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "os/mutex.hpp"
#include "os/platform/events.hpp"

namespace dexlock {

class CallInbox {
 public:
  void put(std::function<void()> call) {
    {
      const MutexLock lock(mutex_);
      calls_.push_back(std::move(call));
    }
    waker_.wake();
  }

  // Makes the calls that have come.
  void run() {
    waker_.clear();
    std::vector<std::function<void()>> calls;
    {
      const MutexLock lock(mutex_);
      calls.swap(calls_);
    }
    for (const auto& call : calls) {
      call();
    }
  }

  // Readable when there are some.
  [[nodiscard]] int fd() const { return waker_.fd(); }

 private:
  Waker waker_;
  Mutex mutex_;
  std::vector<std::function<void()>> calls_ GUARDED_BY(mutex_);
};

}  // namespace dexlock
