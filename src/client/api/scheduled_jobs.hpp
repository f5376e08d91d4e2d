// The calls that `run --schedule` and `once` need in addition to the public API.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "client/ops/forgotten_jobs.hpp"
#include "client/ops/schedule_update.hpp"
#include "dexlock/error.hpp"
#include "dexlock/prune.hpp"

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

// Works like forget_jobs(), and returns what it has removed.
[[nodiscard]] Result<ForgottenJobs> reset_jobs(const std::string& name, const std::string& key);

// Works like Pruning::prepare(), but for the records of finished keys. See prepare_key_pruning().
[[nodiscard]] Result<std::unique_ptr<Pruning>> prepare_done_key_pruning(
    const PruneOptions& options, const std::vector<std::string>& patterns);

}  // namespace dexlock
