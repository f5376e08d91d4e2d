#include "failover/rules/look_plan.hpp"

#include <algorithm>
#include <array>

namespace dexlock {
namespace {

// Whether a status may say so of what is down. Agents have a word for that, and others for that
// they cannot work here at all.
bool may_be_idle(ResourceKind kind, const StepEnd& end) {
  constexpr std::array kCannotWork{2, 3, 4, 5, 6, 126, 127};  // of OCF, and of a shell
  if (end.timed_out || kind == ResourceKind::unit) {
    return false;
  }
  return kind == ResourceKind::script
             ? end.status != 0
             : std::ranges::find(kCannotWork, end.status) != kCannotWork.end();
}

}  // namespace

std::vector<std::size_t> LookPlan::begin(const std::vector<Resource>& resources, bool all,
                                         Nanoseconds now) {
  if (seen_.size() != resources.size()) {
    seen_.assign(resources.size(), {});  // nothing was seen of what is new
  }
  under_way_.clear();
  for (std::size_t at = 0; at < resources.size(); ++at) {
    const bool due = now - seen_[at].at >= resources[at].times.interval;
    if (all || due || seen_[at].health != Health::up) {
      under_way_.push_back(at);
    }
  }
  for (const std::size_t at : under_way_) {
    seen_[at] = {.idle = seen_[at].idle, .at = now};
  }
  return under_way_;
}

std::optional<int> LookPlan::idle_at(const std::vector<Resource>& resources, std::size_t at) const {
  const std::optional<int> idle = at < seen_.size() ? seen_[at].idle : std::nullopt;
  if (!idle) {
    return std::nullopt;
  }
  const Health usual = health_of(resources[at].kind, {.status = *idle});
  // What is degraded may have been so before it was started.
  const bool is_doubtful = past_ == Past::started && usual == Health::degraded;
  return usual == Health::down || is_doubtful ? std::nullopt : idle;
}

void LookPlan::recall(const std::vector<std::optional<int>>& idle) {
  seen_.clear();
  for (const std::optional<int>& status : idle) {
    seen_.push_back({.idle = status});
  }
}

Sight LookPlan::end(const std::vector<Resource>& resources, const std::vector<StepEnd>& ends) {
  for (std::size_t nth = 0; nth < under_way_.size() && under_way_[nth] < resources.size(); ++nth) {
    Seen& seen = seen_[under_way_[nth]];
    const Resource& resource = resources[under_way_[nth]];
    if (nth >= ends.size()) {
      seen.health = Health::unclear;
      seen.detail = resource.name + ": its status check returned no result";
      continue;
    }
    if (past_ == Past::nothing && may_be_idle(resource.kind, ends[nth])) {
      seen.idle = ends[nth].status;
    }
    const bool is_idle =
        !ends[nth].timed_out && idle_at(resources, under_way_[nth]) == ends[nth].status;
    seen.health = is_idle ? Health::down : health_of(resource.kind, ends[nth]);
    seen.detail = seen.health == Health::up ? std::string()
                                            : resource.name + ": status " + trouble_of(ends[nth]);
  }
  Sight sight;
  for (std::size_t at = 0; at < seen_.size() && at < resources.size(); ++at) {
    sight.doubtful = sight.doubtful || (past_ == Past::nothing && seen_[at].health == Health::up &&
                                        resources[at].kind == ResourceKind::script);
    sight.health = at == 0 ? seen_[at].health : together(sight.health, seen_[at].health);
    if (!seen_[at].detail.empty()) {
      sight.detail += (sight.detail.empty() ? "" : "; ") + seen_[at].detail;
    }
  }
  return sight;
}

}  // namespace dexlock
