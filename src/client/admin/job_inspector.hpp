// An Inspector that also collects what reports about jobs need. These facts are not members of
// LockStatus, so that programs which were linked with an earlier version keep working.
//
// Threads: as Inspector.
#pragma once

#include <memory>
#include <optional>

#include "dexlock/inspection.hpp"
#include "protocol/record/job_schedule.hpp"

namespace dexlock {

class JobInspector : public Inspector {
 public:
  // This works like Inspector::open(). With `limits_grow`, the patience applies to fast servers.
  [[nodiscard]] static Result<std::unique_ptr<JobInspector>> open(
      const InspectorOptions& options, const std::optional<KeeperUse>& keeper = std::nullopt,
      bool limits_grow = false);

  // Returns the facts from the latest reading of each lock. locks() drops all earlier readings.
  [[nodiscard]] virtual const JobFactsByLock& job_facts() const = 0;

  [[nodiscard]] JobFacts facts_of(const std::string& name) const {
    const auto found = job_facts().find(name);
    return found == job_facts().end() ? JobFacts() : found->second;
  }
};

}  // namespace dexlock
