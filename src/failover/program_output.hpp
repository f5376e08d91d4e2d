// Runs a program that answers a question, and waits for it, for a limited time.
//
// Threads: one, and no other reaper of children in the process meanwhile.
#pragma once

#include "failover/job.hpp"
#include "failover/rules/resource.hpp"

namespace dexlock {

// It is killed when its time is over.
[[nodiscard]] StepEnd output_of(const PackageStep& step, const JobOutput& kept);

}  // namespace dexlock
