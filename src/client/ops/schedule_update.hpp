// The schedule that a starting job wants its lock to have.
//
// Threads: a plain value.
#pragma once

#include <functional>

#include "protocol/record/job_schedule.hpp"

namespace dexlock {

struct ScheduleUpdate {
  StoredSchedule schedule;      // Its `since` applies if the lock has no schedule yet.
  DueTime since_if_replaced{};  // This applies if it has another one.
  // Returns true if a schedule with another text has the same due times. It may read files.
  std::function<bool(const StoredSchedule&)> is_equivalent{};
  bool keeps_grace = false;  // The stored grace period stays, instead of that of `schedule`.
  // Returns the first due time that the stored schedule still expects. It may read files.
  std::function<std::optional<CarriedDue>(const Record&)> first_open{};
  std::string command{};  // This is the job's command_fingerprint(), if it is known.
};

struct ScheduleOutcome {
  JobFacts before{};               // The lock had these facts, including any earlier schedule.
  bool has_changed_times = false;  // This call has stored a first or a different schedule.
  bool has_changed_grace = false;
};

}  // namespace dexlock
