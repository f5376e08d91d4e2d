// Describes the last run and the holders of a lock for the reports.
//
// Threads: pure functions. The results may contain any bytes.
#pragma once

#include <string>

#include "cli/jobs/job_state.hpp"

namespace dexlock {

// Returns "failed with exit status 3 on HOST at TIME; last success: TIME", or a similar text. The
// text is empty unless the lock is a job's, and a run has ended.
[[nodiscard]] std::string last_run_summary(const LockStatus& lock, const JobStates& jobs);

// Returns "snoozed by WHO until TIME".
[[nodiscard]] std::string snooze_summary(const JobSnooze& snooze);

// Returns "shared" or "2 of 3 permits" between `before` and `after`, or nothing if it is exclusive.
[[nodiscard]] std::string sharing_remark(const Sharing& sharing, const char* before = " (",
                                         const char* after = ")");

// Returns the age of the holder's last heartbeat, or "-" if it is unknown.
[[nodiscard]] std::string silence_text(const HolderStatus& holder);

}  // namespace dexlock
