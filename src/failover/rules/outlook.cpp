#include "failover/rules/outlook.hpp"

#include <utility>

namespace dexlock {

void Outlook::saw(PackageViews views, Nanoseconds begun) {
  views_ = std::move(views);
  seen_ = begun;
}

Wish Outlook::wish(const PlacementSettings& settings, const PackageMachine& machine, bool leaves,
                   Nanoseconds now) {
  const PackageState state = machine.state();
  if (!seen_ || (state != PackageState::standby && *seen_ < machine.active_since())) {
    return {.leave = leaves, .maintenance = true};
  }
  const auto found = views_.find(settings.name);
  const ControlRecord control = found == views_.end() ? ControlRecord{} : found->second.control;
  waits_ = placement_.elsewhere(settings, views_, state, now);
  return {.run = control.run,
          .elsewhere = !waits_.empty(),
          .leave = leaves,
          .maintenance = control.maintenance};
}

std::optional<HostReport> Outlook::report(const std::string& package, HostReport report) const {
  if (report.state != PackageState::unknown) {
    return report;
  }
  if (!seen_) {
    return std::nullopt;
  }
  const auto found = views_.find(package);
  const HostView* before = found == views_.end() ? nullptr : found->second.host(host_);
  if (before != nullptr && before->report.token == report.token) {
    report.state = before->report.state;
    report.since = before->report.since;
  }
  return report;
}

}  // namespace dexlock
