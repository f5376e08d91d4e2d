#include "client/backends/cas/rules/root_watch.hpp"

#include <algorithm>
#include <utility>

namespace dexlock {

void RootWatch::saw(const CasRoot& root, Instant began, Instant now) {
  first_seen_ = first_seen_.value_or(now);
  if (root.settled) {
    waiting_.reset();
  } else if (!is_waiting_for(root)) {
    waiting_ = {root.generation, root.lineage, now,
                has_witnessed(root, now) ? fixed_->longest : std::nullopt};
  }
  if (!root.spans) {
    return;
  }
  if (root.settled && root.spans->state == SpansInUse::State::fixed) {
    fixed_ = {root.generation, root.lineage, began, root.spans->longest};
  }
  if (std::exchange(announcement_, root.spans->announcement) != root.spans->announcement) {
    announced_at_ = now;
  }
}

bool RootWatch::is_waiting_for(const CasRoot& root) const {
  return waiting_ && waiting_->generation == root.generation && waiting_->lineage == root.lineage;
}

void RootWatch::learn(const CasRoot& root, std::chrono::milliseconds span) {
  if (is_waiting_for(root) && !waiting_->longest) {
    waiting_->longest = span;
  }
}

std::optional<std::chrono::milliseconds> RootWatch::witnessed_span(const CasRoot& root) const {
  return is_waiting_for(root) ? waiting_->longest : std::nullopt;
}

// A skipped timeline could have granted longer leases without an announcement.
bool RootWatch::has_witnessed(const CasRoot& root, Instant now) const {
  if (!fixed_) {
    return false;
  }
  CasLineage promoted = fixed_->lineage;
  ++promoted.timeline;
  return root.lineage == promoted && root.generation == fixed_->generation + 1 &&
         stretched(elapsed_for_holder(fixed_->at, now), drift_ppm) <= kAnnouncementTime;
}

void RootWatch::recall(const std::string& announcement, Instant since) {
  if (announcement == announcement_ && since.boot < announced_at_.boot) {
    announced_at_ = since;
  }
}

Nanoseconds RootWatch::wait_left(const CasRoot& root, Instant now) const {
  if (!waiting_) {
    return {};
  }
  const Terms forgotten{.lease = std::min(waiting_->longest.value_or(root.longest), root.longest),
                        .drift_ppm = kWideDriftPpm};
  return std::max(
      observation_time(forgotten, true, drift_ppm) - elapsed_for_observer(waiting_->at, now),
      Nanoseconds(0));
}

Nanoseconds RootWatch::announcement_left(Instant now) const {
  return std::max(
      as_fast_clock_shows(kAnnouncementTime, drift_ppm) - elapsed_for_observer(announced_at_, now),
      Nanoseconds(0));
}

CasRoot RootWatch::with_due_changes(CasRoot root, Instant now,
                                    std::chrono::milliseconds wall_time) const {
  root.settled = root.settled || (waiting_ && wait_left(root, now) == Nanoseconds(0));
  if (!root.spans) {
    return root;
  }
  SpansInUse& spans = *root.spans;
  if (spans.state == SpansInUse::State::announced && announcement_left(now) == Nanoseconds(0)) {
    spans = {.longest = spans.wanted, .raised_at = wall_time};
  } else if (spans.state == SpansInUse::State::growing && is_upgraded(root) &&
             spans.longest.count() > 0 &&
             std::chrono::abs(wall_time - spans.raised_at) >= kSpansSettleTime &&
             elapsed_for_observer(first_seen_.value_or(now), now) >= kWitnessAge) {
    spans.state = SpansInUse::State::fixed;
  }
  return root;
}

}  // namespace dexlock
