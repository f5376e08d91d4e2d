// The text that a reader has typed into the dashboard's filter box.
//
// Threads: plain values.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "dexlock/inspection.hpp"

namespace dexlock {

class DashboardFilter {
 public:
  explicit DashboardFilter(std::string_view typed);

  [[nodiscard]] bool empty() const { return words_.empty(); }
  [[nodiscard]] bool is_exactly(std::string_view name) const;
  // Returns true if the text contains every word of the filter, in upper or lower case.
  [[nodiscard]] bool matches(std::string_view text) const;
  // Searches the lock's name, holders, waiters and reservations, and the host of its last run.
  [[nodiscard]] bool matches(const LockStatus& lock) const;

 private:
  std::vector<std::string> words_;
};

}  // namespace dexlock
