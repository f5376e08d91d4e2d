// The schedule that a starting job wants its lock to have.
//
// Threads: plain values.
#pragma once

#include <functional>
#include <optional>

#include "dexlock/error.hpp"
#include "protocol/record/job_schedule.hpp"

namespace dexlock {

// Returns the schedule that a lock with this record should have, or nothing to leave the lock as it
// is. It may read files. It is called again if another client changes the schedule first.
using ScheduleUpdate = std::function<std::optional<StoredSchedule>(const Record&)>;

struct ScheduleOutcome {
  Record before{};                    // The update was made for this record.
  std::optional<Error> not_stored{};  // This says why the lock could not take the new schedule.
};

}  // namespace dexlock
