// Estimates how much of the wait after a failover remains. The first client that waits stores its
// wall-clock time in a key of its own. That time is only shown, and no grant depends on it.
//
// Threads: the event loop's. It must not be destroyed before the store.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "client/backends/cas/cas_lock.hpp"

namespace dexlock {

class FailoverWait {
 public:
  explicit FailoverWait(const CasPlace& place) : place_(place) {}

  // Notes that this client wants a lock.
  void join();
  // Reads the start of the wait if there is one. It calls `then` even if that fails.
  void read(const std::function<void()>& then);
  // Returns an empty text if the locks are not blocked.
  [[nodiscard]] std::string text() const;

 private:
  [[nodiscard]] bool is_blocked() const;
  [[nodiscard]] std::chrono::milliseconds remaining() const;

  const CasPlace& place_;
  CasRead seen_;
  std::uint64_t joined_ = 0;  // This is the generation of the latest wait that this client joined.
};

}  // namespace dexlock
