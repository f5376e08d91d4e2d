// The stop of a package whose file has changed while it was up: what was taken out of the file is
// up still, and nobody else would stop it.
//
// Threads: pure functions.
#pragma once

#include <vector>

#include "failover/rules/resource.hpp"

namespace dexlock {

// `started`: steps that stop all that may be up; `now`: the stop by the file of now. All of both,
// each once, in the order of `started`: what came later is stopped first. What was learned of a
// step stays with it.
[[nodiscard]] std::vector<PackageStep> stops_due(const std::vector<PackageStep>& started,
                                                 const std::vector<PackageStep>& now);

// The one of `steps` that stops the same as `wanted`, or null.
[[nodiscard]] const PackageStep* same_stop(const std::vector<PackageStep>& steps,
                                           const PackageStep& wanted);

}  // namespace dexlock
