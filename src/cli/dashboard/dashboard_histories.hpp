// Caches the histories that the dashboard shows, so that an unchanged lock costs almost no queries.
//
// Threads: one at a time.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "dexlock/inspection.hpp"

namespace dexlock {

class DashboardHistories {
 public:
  using Read = std::function<Result<HistoryStatus>(const std::string&)>;
  using Now = std::function<std::chrono::steady_clock::time_point()>;

  // Reads the outdated histories of `wanted` for half a second, starting with the oldest ones, and
  // forgets all other histories.
  void update(const std::vector<const LockStatus*>& wanted, const Read& read, const Now& now);

  // Returns null if the history has not been read yet.
  [[nodiscard]] const HistoryStatus* find(const std::string& name) const;

 private:
  struct Entry {
    std::uint64_t last_token = 0;
    std::size_t holders = 0;
    std::chrono::steady_clock::time_point read_at;
    HistoryStatus history;
  };

  std::map<std::string, Entry> entries_;
};

}  // namespace dexlock
