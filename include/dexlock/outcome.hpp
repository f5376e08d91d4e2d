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
#include "dexlock/lease.hpp"

namespace dexlock {

struct JobOutcome {
  int exit_status = 0;     // This is from 0 to 255. A signal counts as 128 plus its number.
  bool succeeded = false;  // A job that was interrupted can exit with 0 and still have failed.
  std::chrono::system_clock::time_point started{};
  std::chrono::milliseconds duration{};
  std::string host{};  // note_outcome() fills in this host's name if it is empty.
};

// Returns "succeeded", "failed with exit status N" or "was interrupted".
DEXLOCK_API [[nodiscard]] std::string outcome_result(const JobOutcome& outcome);

// The release of `lease` will store `outcome`, unless the lock is taken away first.
DEXLOCK_API void note_outcome(Lease& lease, const JobOutcome& outcome);

// Its times come from the clocks of the hosts that ran the jobs.
struct LastJob {
  std::uint64_t token = 0;
  JobOutcome outcome{};
  // This is when the latest successful job ended.
  std::optional<std::chrono::system_clock::time_point> last_success{};
};

// Returns nothing if no job has stored an outcome. Errors: as read_value().
DEXLOCK_API [[nodiscard]] Result<std::optional<LastJob>> last_job(
    const std::string& name, std::chrono::milliseconds limit = std::chrono::seconds(10));

}  // namespace dexlock
