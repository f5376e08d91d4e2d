#include "cli/dashboard/dashboard_histories.hpp"

#include <set>
#include <utility>

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kHistoriesLimit{500};
// A history that was read while a server was down may be incomplete, so none is kept forever.
constexpr std::chrono::minutes kHistoryLifetime{1};

}  // namespace

void DashboardHistories::update(const std::vector<const LockStatus*>& wanted, const Read& read,
                                const Now& now) {
  using Time = std::chrono::steady_clock::time_point;
  const Time start = now();
  std::set<std::string> names;
  std::multimap<Time, const LockStatus*> outdated;
  for (const LockStatus* lock : wanted) {
    if (!names.insert(lock->name).second) {
      continue;
    }
    const auto found = entries_.find(lock->name);
    if (found == entries_.end()) {
      outdated.emplace(Time::min(), lock);
    } else if (const Entry& entry = found->second; entry.last_token != lock->last_token ||
                                                   entry.holders != lock->holders.size() ||
                                                   start - entry.read_at >= kHistoryLifetime) {
      outdated.emplace(entry.read_at, lock);
    }
  }
  std::erase_if(entries_, [&](const auto& entry) { return !names.contains(entry.first); });
  for (const auto& [read_at, lock] : outdated) {
    if (now() - start >= kHistoriesLimit) {
      break;
    }
    if (auto history = read(lock->name)) {
      entries_[lock->name] = {lock->last_token, lock->holders.size(), now(), std::move(*history)};
    }
  }
}

const HistoryStatus* DashboardHistories::find(const std::string& name) const {
  const auto found = entries_.find(name);
  return found == entries_.end() ? nullptr : &found->second.history;
}

}  // namespace dexlock
