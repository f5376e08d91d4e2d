// What a lock stores about a scheduled job. The field `cron=` has the schedule, and the job key of
// each run is its due time. A holder that starts late or without such a key notes its start in the
// part `since=`. No decision about the lock reads any of this, and older versions preserve it.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/record/change.hpp"
#include "protocol/record/run_log.hpp"

namespace dexlock {

using DueTime = std::chrono::sys_seconds;

// These limits apply after escaping. An expression that lists every minute and hour fits.
inline constexpr std::size_t kCronExpressionBytesMax = 700;
inline constexpr std::size_t kZoneNameBytesMax = 64;

// A run that starts within this time of its due time saves the write that notes its start.
inline constexpr std::chrono::seconds kPromptStartMax{30};

// The first due time of an earlier schedule that had no success when the schedule was replaced.
struct CarriedDue {
  DueTime due;
  DueTime next;  // This due time followed it in that schedule.
  friend bool operator==(const CarriedDue&, const CarriedDue&) = default;
};

struct JobSnooze {
  std::string who;
  WallTime until;
  friend bool operator==(const JobSnooze&, const JobSnooze&) = default;
};

struct StoredSchedule {
  std::string expression;
  std::string zone;
  DueTime since{};              // Earlier due times are never late, except for `carried`.
  bool is_replacement = false;  // Only versions 0.5.0 and 0.6.0 use this.
  std::optional<std::chrono::seconds> grace{};  // This is the job's own grace period.
  std::string command_digest{};                 // This is empty if the job's command is unknown.
  std::optional<CarriedDue> carried{};
  std::optional<JobSnooze> snooze{};  // It may have ended.
  std::string program_digest{};       // This covers the command without its arguments.
  std::string replaced_digest{};      // This covers the text() of the previous schedule.
  friend bool operator==(const StoredSchedule&, const StoredSchedule&) = default;

  [[nodiscard]] bool has_text_of(const StoredSchedule& other) const {
    return expression == other.expression && zone == other.zone;
  }
  // Returns the schedule in the form that `run --schedule` accepts.
  [[nodiscard]] std::string text() const { return "CRON_TZ=" + zone + ' ' + expression; }
};

[[nodiscard]] std::optional<StoredSchedule> stored_schedule(const Record& record);
// Without a schedule, this removes the field.
void set_schedule(Record& record, const std::optional<StoredSchedule>& schedule);
// Declines with `held` if the lock's schedule is not the `expected` one.
[[nodiscard]] Change store_schedule(const Record& base,
                                    const std::optional<StoredSchedule>& expected,
                                    const StoredSchedule& schedule, const OpId& op);
// Without `snooze`, this ends the current one. Declines with `not_held` if there is no schedule.
[[nodiscard]] Change store_snooze(const Record& base, const std::optional<JobSnooze>& snooze,
                                  const OpId& op);

// Identifies a command line within this process. The result has no salt, so never store it.
[[nodiscard]] std::string command_fingerprint(std::span<const std::string> words);
// Works like command_fingerprint() for `run --schedule`, whose command always counts as the job.
[[nodiscard]] std::string scheduled_fingerprint(std::span<const std::string> words);
// Returns true if `command` and the scheduled job's command are both known, and differ. Such a
// holder stores neither its start nor its outcome, so that no version takes it for the job.
[[nodiscard]] bool is_other_command(const Record& record, std::string_view command);
// Adds what the record should say about the `command` that has finished `job`.
[[nodiscard]] DoneJob done_by_command(DoneJob job, const Record& record, std::string_view command);
// Returns true if `command` is a scheduled_fingerprint(), and `job` has another command's digest.
[[nodiscard]] bool was_done_by_other_command(const DoneJob& job, std::string_view command);

// A digest starts with its salt, so `salt` may also be another digest.
[[nodiscard]] std::string new_digest_salt(std::string_view seed);
[[nodiscard]] std::string salted_digest(std::string_view salt, std::string_view text);
// Returns false for an empty digest.
[[nodiscard]] bool is_digest_of(std::string_view digest, std::string_view text);

// Returns the time in the form 2026-12-29T02:07:00Z.
[[nodiscard]] std::string due_key(DueTime due);
[[nodiscard]] std::optional<DueTime> parse_due_key(std::string_view key);

// Returns true if a holder has to note its start, because it starts late or was started by hand.
[[nodiscard]] bool needs_start_mark(const Record& record, std::string_view job_key, WallTime now);
[[nodiscard]] Change mark_start(const Record& base, const ClientId& client, FencingToken token,
                                WallTime start, const OpId& op);
[[nodiscard]] std::optional<WallTime> marked_start(const Holder& holder);

// Returns the host in a description of the form "user@host pid 7 command".
[[nodiscard]] std::string host_in_description(std::string_view who);

// What reports about jobs need from a record, in addition to the public LockStatus.
struct JobFacts {
  struct Run {
    ClientId client;
    std::optional<WallTime> start{};
  };

  bool has_run_repeatedly = false;
  // The remaining members are empty if there is no schedule.
  std::optional<StoredSchedule> schedule{};
  std::vector<LoggedRun> log{};
  std::vector<DoneJob> finished{};         // These are the latest finished jobs.
  std::vector<std::string> done_hashes{};  // These cover all finished jobs.
  std::map<std::uint64_t, Run> runs{};     // These are the holders and the last one, by token.
  bool is_moved = false;  // The job runs on other servers now, so these facts are outdated.

  [[nodiscard]] bool is_done(DueTime due) const;
};

[[nodiscard]] JobFacts job_facts(const Record& record);

}  // namespace dexlock
