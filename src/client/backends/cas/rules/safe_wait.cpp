#include "client/backends/cas/rules/safe_wait.hpp"

#include <algorithm>
#include <string_view>

#include "base/fields.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kSafeWaitHeader = "dex-lock-safe-wait-1";
constexpr std::size_t kSafeWaitFields = 4;

std::optional<SafeWait> parse_safe_wait(std::string_view text) {
  const auto fields = split_fields(text, ' ', kSafeWaitFields);
  if (!fields || fields->size() != kSafeWaitFields || (*fields)[0] != kSafeWaitHeader) {
    return std::nullopt;
  }
  const auto wait = parse_number((*fields)[1], kSmallNumberMax);
  const auto timeline = parse_number((*fields)[2], UINT32_MAX);
  const auto standbys = parse_number((*fields)[3], UINT32_MAX);
  if (!wait || !timeline || !standbys) {
    return std::nullopt;
  }
  return SafeWait{std::chrono::milliseconds(*wait), static_cast<std::uint32_t>(*timeline),
                  static_cast<std::uint32_t>(*standbys)};
}

}  // namespace

std::string safe_wait_text(const SafeWait& safe) {
  std::string text;
  append(text, kSafeWaitHeader, ' ', safe.wait.count(), ' ', safe.timeline, ' ', safe.standbys);
  return text;
}

std::optional<SafeWait> safe_wait_in(const CasRoot& root, const CasRead& seen) {
  if (seen.safe_wait_version.empty()) {
    return SafeWait{root.longest, seen.lineage.timeline};
  }
  const auto stored = parse_safe_wait(seen.safe_wait_text);
  if (!stored) {
    return std::nullopt;
  }
  // A failover has turned one of the standbys into the primary, so their number no longer applies.
  return SafeWait{std::min(root.longest, stored->wait), seen.lineage.timeline,
                  stored->timeline == seen.lineage.timeline ? stored->standbys : 0};
}

RaiseObstacle raise_obstacle(const CasRoot& root, const SafeWait& safe,
                             const CasStore::StandbySurvey& survey) {
  if (root.lossless || safe.wait == root.longest) {
    return RaiseObstacle::none;
  }
  if (survey.progress == CasStore::Replication::behind) {
    return RaiseObstacle::lagging_standby;
  }
  if (survey.progress == CasStore::Replication::unknown) {
    return RaiseObstacle::hidden_progress;
  }
  return survey.has_lagging_slot || survey.connected < safe.standbys ? RaiseObstacle::absent_standby
                                                                     : RaiseObstacle::none;
}

}  // namespace dexlock
