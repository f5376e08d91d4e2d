#include "cli/jobs/verdict_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "dexlock/exit_status.hpp"
#include "os/duration_text.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kMissesListedMax = 3;

std::string on_host_of(const KnownRun& run) { return run.host.empty() ? "" : " on " + run.host; }

std::string failed_run_text(const KnownRun& run) {
  if (run.result == RunResult::crashed) {
    return "crashed" + on_host_of(run);
  }
  if (run.result == RunResult::broken) {
    return "failed" + on_host_of(run) + ", because the lock was broken";
  }
  if (run.exit_status == 0) {
    return "failed" + on_host_of(run) + ", because it was interrupted";
  }
  return fmt::format("failed{} with exit status {}{}", on_host_of(run), run.exit_status,
                     exit_status_hint({.exit_status = run.exit_status}));
}

// Describes the due time that the job is waiting for, or that makes it late.
std::string current_due_text(const DueState& state, DueTime now) {
  const auto text_of = [&](DueTime moment) { return state.schedule.moment_text(moment, now); };
  const DueVerdict* current = state.verdict_for(state.due);
  std::string next = "next due " + text_of(state.first_open);
  if (current == nullptr) {
    return next;
  }
  std::string text = fmt::format("due {}, {}", text_of(state.due), verdict_text(*current));
  if (state.first_open <= state.due || current->verdict == RunVerdict::running) {
    return text;
  }
  const bool is_usual = current->verdict == RunVerdict::succeeded && !current->run->is_by_hand;
  return is_usual ? next : text + "; " + next;
}

}  // namespace

std::string_view run_word(RunResult result) {
  switch (result) {
    case RunResult::succeeded:
      return "succeeded";
    case RunResult::failed:
      return "failed";
    case RunResult::crashed:
      return "crashed";
    case RunResult::broken:
      return "broken";
    case RunResult::none:
      break;
  }
  return "";
}

std::string_view run_word(const JobOutcome& outcome) {
  return !outcome.succeeded && outcome.exit_status == 0 ? "interrupted"
                                                        : run_word(result_of_outcome(outcome));
}

std::string exit_status_hint(const JobOutcome& outcome) {
  // A command can also exit with this status by itself, as xargs does.
  return !outcome.succeeded && outcome.exit_status == static_cast<int>(ExitStatus::ran_too_long)
             ? " (possibly stopped by --max-run)"
             : "";
}

std::string_view verdict_word(RunVerdict verdict) {
  switch (verdict) {
    case RunVerdict::succeeded:
      return "succeeded";
    case RunVerdict::running:
      return "running";
    case RunVerdict::failed:
      return "failed";
    case RunVerdict::crashed:
      return "crashed";
    case RunVerdict::not_started:
      return "not_started";
    case RunVerdict::skipped:
      return "skipped";
    case RunVerdict::no_success:
      return "no_success";
  }
  std::unreachable();
}

std::string verdict_text(const DueVerdict& verdict) {
  const KnownRun run = verdict.run.value_or(KnownRun());
  switch (verdict.verdict) {
    case RunVerdict::succeeded:
      return fmt::format("succeeded{}{}", verdict.is_missed ? " late" : "",
                         run.is_by_hand ? " in a run by hand" : "");
    case RunVerdict::running:
      return verdict.failure ? failed_run_text(*verdict.failure) + ", and is running again"
                             : "running";
    case RunVerdict::failed:
    case RunVerdict::crashed:
      return failed_run_text(run);
    case RunVerdict::not_started:
      return "not started";
    case RunVerdict::skipped:
      return run.result == RunResult::none
                 ? "blocked by an earlier run that is still running" + on_host_of(run)
                 : "skipped because an earlier run was still working";
    case RunVerdict::no_success:
      return verdict.run
                 ? "recorded as done too early" + on_host_of(run) + ", because clocks disagree"
                 : "no success";
  }
  std::unreachable();
}

std::string schedule_summary(const LockStatus& lock, const DueState& state, WallTime now) {
  const DueTime present = whole_seconds(now);
  const auto text_of = [&](DueTime moment) { return state.schedule.moment_text(moment, present); };
  std::string text = current_due_text(state, present);
  const DueVerdict* current = state.verdict_for(state.due);
  if (state.latest_failure && (current == nullptr || !current->failure)) {
    text += "; the latest attempt " + failed_run_text(*state.latest_failure);
  }
  const DueVerdict* first = state.verdict_for(state.first_open);
  if (state.is_late && state.first_open < state.due && (first == nullptr || first->is_missed)) {
    text += "; first missed " + text_of(state.first_open);
  }
  if (state.is_late && state.has_future_start) {
    text += "; the schedule was stored at a time in the future, so check the clocks of the hosts";
  }
  if (!lock.last_run || !lock.last_run->last_success) {
    return text + "; no successful run is recorded";
  }
  const DueTime success = whole_seconds(unix_time_of(*lock.last_run->last_success));
  return text + "; last succeeded " + text_of(success) +
         (success > present + kEarlyStartMax
              ? ", which is in the future, so check the clocks of the hosts"
              : "");
}

std::vector<std::string> verdict_warnings(const DueState& state, WallTime now) {
  const DueTime present = whole_seconds(now);
  std::vector<std::string> warnings;
  if (const auto misses = state.settled_misses(); !misses.empty()) {
    const std::size_t unlisted = misses.size() - std::min(misses.size(), kMissesListedMax);
    std::string text = misses.size() == 1 ? "missed the run due "
                       : unlisted == 0
                           ? "missed the runs due "
                           : fmt::format("missed {} runs, most recently ", misses.size());
    for (std::size_t at = unlisted; at < misses.size(); ++at) {
      text += fmt::format("{}{} ({})", at == unlisted ? "" : ", ",
                          state.schedule.moment_text(misses[at]->due, present),
                          verdict_text(*misses[at]));
    }
    warnings.push_back(std::move(text));
  }
  if (const auto& run = state.overlong_run) {
    warnings.push_back(
        fmt::format("the run{} is still going after {}", on_host_of(*run),
                    duration_text(std::chrono::floor<std::chrono::minutes>(present - run->start))));
  }
  return warnings;
}

std::string early_success_text(const std::string& lock, const DueState& state, const KnownRun& run,
                               WallTime now) {
  return fmt::format(
      "the run due {} was recorded as done ahead of time{}, so no host will run it; check the "
      "clocks of the hosts, and if that run was too early, call dex-lock once {} {} --reset",
      state.schedule.moment_text(run.due, whole_seconds(now)), on_host_of(run), lock,
      due_key(run.due));
}

}  // namespace dexlock
