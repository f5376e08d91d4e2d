// Decides what `run --schedule` and `once --schedule` store with a lock, and which starts are
// refused because they would take the place of another job.
//
// Threads: any. schedule_request() reads the environment, and the others may read the time zone
// database.
#pragma once

#include <chrono>
#include <optional>
#include <span>
#include <string>

#include "cli/jobs/schedule.hpp"

namespace dexlock {

struct ScheduleRequest {
  std::string name;
  Schedule schedule;
  WallTime now{};
  bool is_start = true;  // This is false for `once`, which may change anything.
  // Without this, a start restores the default, and `once` keeps the stored grace period.
  std::optional<std::chrono::seconds> grace{};
  // These two are results of command_fingerprint(). If they are empty, the stored ones stay.
  std::string command{};
  std::string program{};
  std::string host{};
  std::string cron_zone{};  // This is the variable CRON_TZ.
  bool is_in_pod = false;
};

// Returns the request of this process. `command` may be empty.
[[nodiscard]] ScheduleRequest schedule_request(std::string name, Schedule schedule, WallTime now,
                                               std::span<const std::string> command);

struct SchedulePlan {
  Schedule schedule;  // It has the zone that applies.
  DueRun times;
  StoredSchedule stored{};         // The lock should have this.
  bool has_changed_times = false;  // This includes the lock's first schedule.
  // If this is not empty, the scheduler seems to have started the job for a time that is not due.
  // The text gives the cause and the remedy.
  std::string wrong_time{};
};

// Fails with bad_argument if CRON_TZ contradicts the schedule, and otherwise with bad_config.
[[nodiscard]] Result<SchedulePlan> plan_schedule(const ScheduleRequest& request,
                                                 const Record& record);

// Returns the schedule that the plan stores, or nothing if the request is refused.
[[nodiscard]] std::optional<StoredSchedule> planned_schedule(const ScheduleRequest& request,
                                                             const Record& record);

}  // namespace dexlock
