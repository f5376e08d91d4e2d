// Passes the result of a request from the library's thread to a thread that waits with poll().
//
// Threads: set() is called once, from any thread. The rest belongs to the waiting thread.
#pragma once

#include <cerrno>
#include <future>
#include <system_error>
#include <utility>

#include "dexlock/error.hpp"
#include "os/platform/events.hpp"

namespace dexlock {

template <class T>
class AwaitedResult {
 public:
  // Throws std::system_error if no descriptor is available.
  AwaitedResult() {
    if (ready_.fd() < 0) {
      throw std::system_error(errno, std::generic_category());
    }
  }

  void set(Result<T> result) {
    result_.set_value(std::move(result));
    ready_.wake();
  }

  // This becomes readable when the result is there. The object may be destroyed after that.
  [[nodiscard]] int fd() const { return ready_.fd(); }
  [[nodiscard]] Result<T> take() { return result_.get_future().get(); }

 private:
  std::promise<Result<T>> result_;
  const Waker ready_;
};

}  // namespace dexlock
