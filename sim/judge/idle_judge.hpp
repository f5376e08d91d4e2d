// Judges that the lock is not idle while somebody waits for it ("idle"): without faults, the next
// waiter gets a released lock within a moment, even if others give up. A longer gap means that the
// lock was handed to a client that does not take it.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <optional>
#include <set>

#include "sim/base/finding.hpp"

namespace dexlock::sim {

class IdleJudge {
 public:
  // `longest`: so long it may be idle; nothing: this judge is not asked.
  IdleJudge(std::optional<Nanoseconds> longest, Findings& findings)
      : longest_(longest), findings_(findings) {}

  void on_asks(std::size_t client, Nanoseconds now);
  void on_has(std::size_t client, Nanoseconds now);
  void on_gives_up(std::size_t client, Nanoseconds now);  // the lock, or waiting for it

 private:
  [[nodiscard]] bool is_idle() const { return !waiting_.empty() && having_.empty(); }

  std::optional<Nanoseconds> longest_;
  Findings& findings_;
  std::set<std::size_t> waiting_;
  std::set<std::size_t> having_;
  Nanoseconds since_{};  // while it is idle
};

}  // namespace dexlock::sim
