// A timer that is cheap to move: all of one event loop share one of Boost.Asio's. A lease moves its
// timer with each request and each renewal, and hardly ever lets it run out.
//
// Invariants:  `due` is called from the loop, once for each moment that is reached, and never after
//              cancel() or the end of this. It may end this.
// Threads:     the event loop's. It must end before the loop does.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/intrusive/set_hook.hpp>
#include <chrono>
#include <functional>

namespace dexlock {

class Wakeup : public boost::intrusive::set_base_hook<> {
 public:
  using Clock = std::chrono::steady_clock;

  Wakeup(boost::asio::io_context& loop, std::function<void()> due);
  Wakeup(const Wakeup&) = delete;
  Wakeup& operator=(const Wakeup&) = delete;
  ~Wakeup() { cancel(); }

  void set(Clock::time_point at);  // in place of the moment before
  void cancel();

 private:
  class Queue;

  Clock::time_point at_;
  Queue& queue_;
  std::function<void()> due_;
};

}  // namespace dexlock
