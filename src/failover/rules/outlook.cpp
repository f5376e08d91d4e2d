#include "failover/rules/outlook.hpp"

#include <algorithm>
#include <utility>

namespace dexlock {
namespace {

// A free lock is normally granted much sooner, even by slow servers.
constexpr Nanoseconds kStallLimit = std::chrono::seconds(5);

// A host's report is unavailable while it moves to other lock servers. The packages that depend on
// this one would stop if they concluded that it no longer runs.
void keep_active_host(PackageView& view, const PackageView& before) {
  const HostView* was = before.active();
  const bool may_be_held = view.is_arriving || (view.token != 0 && view.token == before.token);
  if (was == nullptr || !may_be_held || view.active() != nullptr) {
    return;
  }
  const auto place = std::ranges::lower_bound(view.hosts, was->name, {}, &HostView::name);
  if (place == view.hosts.end() || place->name != was->name) {
    view.hosts.insert(place, *was);
  } else if (!place->alive && place->report.state != PackageState::standby) {
    *place = *was;
  }
}

}  // namespace

void Outlook::saw(PackageViews views, Nanoseconds begun) {
  for (auto& [name, view] : views) {
    if (const auto before = views_.find(name); before != views_.end()) {
      keep_active_host(view, before->second);
    }
  }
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
  const bool is_free = found == views_.end() || found->second.token == 0;
  free_since_ =
      is_free && machine.seeks() ? std::optional(free_since_.value_or(now)) : std::nullopt;
  waits_ = placement_.elsewhere(settings, views_, state, now);
  return {.run = control.run,
          .elsewhere = !waits_.empty(),
          .leave = leaves,
          .maintenance = control.maintenance};
}

bool Outlook::is_stalled() const {
  return seen_ && free_since_ && *seen_ - *free_since_ >= kStallLimit;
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
