// Checks what `run` reports and stores ("run") against what has really happened to its processes.
// The rules are those of docs/run.md.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>

#include "base/instant.hpp"
#include "cli/run/rules/program_result.hpp"
#include "protocol/record/terms.hpp"

namespace dexlock::sim {

// The true history of the last program that a run has started or tried to start.
struct ProgramHistory {
  bool is_command = false;  // Otherwise it is a hook.
  bool has_started = false;
  bool has_completed = false;  // The main process has done all its work.
  Termination status{};
  Nanoseconds lease_age_at_exit{};
  Nanoseconds lease_age_when_gone{};
  Nanoseconds gone_after_deadline{};  // This counts from the sentinel's deadline.
  bool was_killed_by_sentinel = false;
  bool sentinel_died = false;
  bool left_workers = false;  // Other processes than daemons existed when the main process exited.

  // These two are true times.
  Nanoseconds exited_at{};
  std::optional<Nanoseconds> replaced_at{};

  std::optional<Nanoseconds> time_limit{};
  Nanoseconds running_time{};
  bool was_interrupted = false;  // `run` got a signal while the main process was running.
  bool saw_danger = false;       // `run` has read a lease that did not permit work.
  bool saw_danger_before_exit = false;
};

struct RunHistory {
  ProgramHistory program;
  Terms terms;
  Nanoseconds clock_error{};  // The age of the lease at an earlier time is only this exact.
  Nanoseconds search_time{};  // A search for processes takes this long.
  bool was_paused = false;
  bool was_signaled = false;  // `run` has received SIGTERM or SIGINT.
  bool fence_failed = false;
};

struct RunClaims {
  Termination status;
  bool runs_once = false;
  bool job_done = false;
  std::optional<bool> succeeded{};  // This is empty if no outcome is stored.
  bool releases = false;
};

// Returns what is untrue about the claims, or an empty text.
[[nodiscard]] std::string fault_of_run(const RunClaims& claims, const RunHistory& history);

}  // namespace dexlock::sim
