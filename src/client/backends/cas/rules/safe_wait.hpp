// The safe wait is the part of the wait after a failover that every standby is known to have. No
// lease may be longer. It has its own key, so that older clients can still read the root.
//
// Threads: plain values and pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "client/backends/cas/rules/cas_root.hpp"

namespace dexlock {

struct SafeWait {
  std::chrono::milliseconds wait{};
  std::uint32_t timeline = 0;
  std::uint32_t standbys = 0;  // This many standbys have been seen on that timeline.
};

[[nodiscard]] std::string safe_wait_text(const SafeWait& safe);
// `seen` is the read that returned `root`. Returns nothing if the key cannot be parsed.
[[nodiscard]] std::optional<SafeWait> safe_wait_in(const CasRoot& root, const CasRead& seen);

enum class RaiseObstacle { none, lagging_standby, hidden_progress, absent_standby };
// Returns why the root's wait cannot become the safe wait yet. `survey` must be for a position
// that was taken after the root was read.
[[nodiscard]] RaiseObstacle raise_obstacle(const CasRoot& root, const SafeWait& safe,
                                           const CasStore::StandbySurvey& survey);

}  // namespace dexlock
