// The calls that `run --schedule` and `once` need in addition to the public API.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include "client/ops/schedule_update.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

// Runs start_storing_schedule() on the connections of this process. `done` is called on the
// library's thread.
void async_store_schedule(const std::string& name, ScheduleUpdate update, std::stop_token stop,
                          std::function<void(Result<ScheduleOutcome>)> done);

// Stores the schedule with one attempt, and waits for the result. Errors: as forget_jobs().
[[nodiscard]] Result<ScheduleOutcome> store_job_schedule(const std::string& name,
                                                         const ScheduleUpdate& update);

// Gives all leases of this process a command_fingerprint(). Call it before any other function.
void set_process_command(std::string command);

// Stores the outcome of a holder without releasing its lock. `done` is called on the library's
// thread when the attempt has ended, with true if the servers have confirmed it.
void async_store_outcome(const std::string& name, std::uint64_t token, const JobOutcome& outcome,
                         std::function<void(bool)> done);

// Silences a scheduled job until the given time, or ends its snooze. Fails with bad_config if the
// lock has no schedule.
[[nodiscard]] Result<void> snooze_job(const std::string& name, std::optional<WallTime> until);

struct ForgottenJobs {
  std::size_t keys = 0;
  std::optional<StoredSchedule> schedule{};
};

// Works like forget_jobs(), and returns what it has removed.
[[nodiscard]] Result<ForgottenJobs> reset_jobs(const std::string& name, const std::string& key);

}  // namespace dexlock
