// The text of show_lock(), for a caller that also needs to know whether a majority confirms it.
//
// Threads: any.
#pragma once

#include <string>

#include "dexlock/inspection.hpp"

namespace dexlock {

struct LockDescription {
  std::string text;
  bool is_confirmed = false;
};

// With `limits_grow`, the patience applies to fast servers.
[[nodiscard]] Result<LockDescription> describe_lock(const OneShotOptions& options,
                                                    const InspectorOptions& inspecting,
                                                    bool limits_grow = false);

}  // namespace dexlock
