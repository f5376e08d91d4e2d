// A timer on a runtime's event loop. It is cheap to move, because a lease moves its timer with
// every request and hardly ever lets it expire.
//
// Invariants:  `on_expiry` is called from the loop, and never after cancel() or the destructor. It
//              may destroy the timer.
// Threads:     the event loop's. A timer that is not set may be destroyed on any thread.
#pragma once

#include <boost/intrusive/set_hook.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <utility>

namespace dexlock {

class Runtime;

using SteadyTime = std::chrono::steady_clock::time_point;

class Timer : public boost::intrusive::set_base_hook<> {
 public:
  Timer(Runtime& runtime, std::function<void()> on_expiry)
      : runtime_(runtime), on_expiry_(std::move(on_expiry)) {}
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  ~Timer() { cancel(); }

  // These replace the previous setting. SteadyTime::max() cancels the timer.
  void set(SteadyTime expiry);
  void set_after(std::chrono::milliseconds delay);
  void cancel();
  // Returns SteadyTime::max() if the timer is not set.
  [[nodiscard]] SteadyTime expiry() const { return is_linked() ? expiry_ : SteadyTime::max(); }

 private:
  friend class Runtime;

  Runtime& runtime_;
  std::function<void()> on_expiry_;
  SteadyTime expiry_;
  std::uint64_t order_ = 0;
};

}  // namespace dexlock
