// A lock stores how its last job ended, and when a job last succeeded.
//
// Threads: any.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "dexlock/api.hpp"
#include "dexlock/error.hpp"
#include "dexlock/job_outcome.hpp"
#include "dexlock/lease.hpp"

namespace dexlock {

// Returns "succeeded", "failed with exit status N" or "was interrupted".
DEXLOCK_API [[nodiscard]] std::string outcome_result(const JobOutcome& outcome);

// The release of `lease` will store `outcome`, unless the lock is taken away first.
DEXLOCK_API void note_outcome(Lease& lease, const JobOutcome& outcome);

// Returns nothing if no job has stored an outcome. Errors: as read_value().
DEXLOCK_API [[nodiscard]] Result<std::optional<LastJob>> last_job(
    const std::string& name, std::chrono::milliseconds limit = std::chrono::seconds(10));

}  // namespace dexlock
