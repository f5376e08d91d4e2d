// The field `runs=` of a scheduled lock, which lists how its latest runs ended. No decision about
// the lock reads it. Versions up to 0.5.0 preserve it but add nothing, so it can have gaps.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/record/record.hpp"

namespace dexlock {

struct LoggedRun {
  std::uint64_t token = 0;
  std::string job{};  // This is the job_tag() of its key, if it had a key.
  std::optional<std::chrono::sys_seconds> start{};
  // The end of a hold that was not released is the time at which another client removed it.
  std::chrono::sys_seconds end{};
  EndKind how = EndKind::released;
  bool has_succeeded = false;
  int exit_status = 0;
  std::string host{};  // It is not stored for a success.
};

// Returns the oldest run first, and leaves out entries that cannot be read.
[[nodiscard]] std::vector<LoggedRun> run_log(const Record& record);

// These two do nothing for a lock without a schedule. They drop the oldest entries to make room.
void log_outcome(Record& record, const Holder& holder, const JobOutcome& outcome);
void log_lost_hold(Record& record, const Holder& holder, EndKind how, WallTime now);

// Removes the success with this key from the log and from the last run, if it is dated after `now`.
// It would otherwise count when its time comes. An empty key removes the whole log.
void forget_logged_runs(Record& record, std::string_view key, WallTime now);

}  // namespace dexlock
