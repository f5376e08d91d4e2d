// Ends the wait after a failover once this client has sat it out, and estimates how much of it
// remains. The client that will finish first says so in a key of its own. That wall-clock time is
// only shown, and no grant depends on it. The same key passes on what a witness knows.
//
// Threads: the event loop's. It must not be destroyed before the store.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "client/backends/cas/cas_lock.hpp"

namespace dexlock {

class FailoverWait {
 public:
  explicit FailoverWait(const CasPlace& place);

  // Takes part in the wait if there is one, and if this client takes locks. Call this whenever
  // either may have changed.
  void join();
  // Reads the start of the wait if there is one. It calls `then` even if that fails.
  void read(const std::function<void()>& then);
  // Returns an empty text if the locks are not blocked.
  [[nodiscard]] std::string text() const;

 private:
  [[nodiscard]] bool is_blocked() const;
  [[nodiscard]] std::chrono::milliseconds stored_time_left() const;
  [[nodiscard]] std::chrono::milliseconds own_time_left() const;
  void publish();

  const CasPlace& place_;
  CasRead seen_;
  SteadyTime next_read_ = SteadyTime::min();
  Timer end_;
};

}  // namespace dexlock
