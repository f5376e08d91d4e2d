#include "failover/rules/stops_due.hpp"

#include <algorithm>

namespace dexlock {
namespace {

// What an agent is told of its own times is no part of what it stops.
std::vector<std::string> essence(const PackageStep& step) {
  std::vector<std::string> all = step.settings;
  std::erase_if(all, [](const auto& one) { return one.starts_with("OCF_RESKEY_CRM_meta_"); });
  all.insert(all.end(), step.words.begin(), step.words.end());
  return all;
}

}  // namespace

const PackageStep* same_stop(const std::vector<PackageStep>& steps, const PackageStep& wanted) {
  const auto found = std::ranges::find(steps, essence(wanted), essence);
  return found == steps.end() ? nullptr : &*found;
}

std::vector<PackageStep> stops_due(const std::vector<PackageStep>& started,
                                   const std::vector<PackageStep>& now) {
  std::vector<PackageStep> due;
  for (const PackageStep& step : now) {
    if (same_stop(started, step) == nullptr) {
      due.push_back(step);
    }
  }
  for (const PackageStep& step : started) {
    const PackageStep* same = same_stop(now, step);
    due.push_back(same == nullptr ? step : *same);
    due.back().idle = step.idle;
  }
  return due;
}

}  // namespace dexlock
