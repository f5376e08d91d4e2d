#include "cli/dashboard/job_runs.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <ranges>
#include <tuple>

#include "cli/dashboard/dashboard_look.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t kUsualSamplesMin = 3;
constexpr std::chrono::seconds kUnusualMin{10};  // Smaller differences are noise.

std::optional<milliseconds> usual_length(std::vector<milliseconds> lengths) {
  if (lengths.size() < kUsualSamplesMin) {
    return std::nullopt;
  }
  std::ranges::sort(lengths);
  return lengths[(lengths.size() - 1) / 2];
}

JobRun run_of_hold(const HoldStatus& hold, const LockStatus& lock, milliseconds now) {
  if (const auto& outcome = hold.outcome) {
    return {.kind = outcome->succeeded ? JobRun::Kind::succeeded : JobRun::Kind::failed,
            .outcome = outcome_result(*outcome) + exit_status_hint(*outcome),
            .host = outcome->host,
            .started = unix_time_of(outcome->started),
            .duration = outcome->duration};
  }
  JobRun run{.outcome = "no outcome", .host = host_of_hold(hold.who), .started = hold.from};
  const RunResult result = result_of_hold(hold, lock);
  const bool is_held = std::ranges::count(lock.holders, hold.token, &HolderStatus::token) > 0;
  if (result == RunResult::none && is_held) {
    run.kind = JobRun::Kind::running;
    run.outcome = "running";
    if (hold.from) {
      run.duration = std::max(now - *hold.from, milliseconds(0));
    }
  } else if (result != RunResult::none) {
    // The hold ended when it was cleaned up, which says nothing about the run's duration.
    run.kind = JobRun::Kind::failed;
    run.outcome = run_word(result);
  }
  return run;
}

JobRun run_of_record(const KnownRun& known, const LockStatus& lock, const JobFacts& facts) {
  if (lock.last_run && lock.last_run->token == known.token) {  // The outcome has exact times.
    return run_of_hold({.token = known.token, .outcome = lock.last_run->outcome}, lock, {});
  }
  JobRun run{.kind = JobRun::Kind::failed,
             .outcome = std::string(run_word(known.result)),
             .host = known.host};
  if (known.result == RunResult::none) {
    run.kind = JobRun::Kind::running;
    run.outcome = "running";
  } else if (known.result == RunResult::succeeded) {
    run.kind = JobRun::Kind::succeeded;
  } else if (known.result == RunResult::failed) {
    const JobOutcome outcome{.exit_status = known.exit_status};
    run.outcome = outcome_result(outcome) + exit_status_hint(outcome);
  }
  if (known.has_times) {
    run.started = known.start.time_since_epoch();
    // The end of a crashed run is only the time at which it was noticed.
    const auto logged = std::ranges::find(facts.log, known.token, &LoggedRun::token);
    if (known.result == RunResult::none ||
        (logged != facts.log.end() && logged->how == EndKind::released)) {
      run.duration = known.end - known.start;
    }
  }
  return run;
}

void mark_slow_runs(std::vector<JobRun>& runs) {
  std::vector<milliseconds> durations;
  for (const JobRun& run : runs) {
    if (run.kind == JobRun::Kind::succeeded && run.duration) {
      durations.push_back(*run.duration);
    }
  }
  const auto usual = usual_length(std::move(durations));
  for (JobRun& run : runs) {
    if (usual && run.kind != JobRun::Kind::failed && run.duration > *usual * 2 &&
        run.duration > *usual + kUnusualMin) {
      run.is_slow = true;
      run.outcome += ", slow";
    }
  }
}

}  // namespace

JobSelection select_jobs(const std::vector<LockStatus>& locks, const DashboardFilter& filter,
                         const JobStates& states) {
  // The addresses keep the locks in the order of their names.
  std::vector<std::tuple<bool, int, bool, bool, std::uint64_t, const LockStatus*>> ranked;
  std::size_t scheduled = 0;
  for (const LockStatus& lock : locks) {
    if (states.is_job(lock) && filter.matches(lock)) {
      const JobState& job = states.of(lock);
      ranked.emplace_back(!filter.is_exactly(lock.name), states.rank(lock),
                          !job.is_scheduled && lock.last_token <= 1, !states.has_failed(lock),
                          ~lock.last_token, &lock);
      scheduled += job.is_scheduled ? 1 : 0;
    }
  }
  JobSelection jobs{.total = ranked.size()};
  std::ranges::sort(ranked);
  ranked.resize(
      std::min(jobs.total, std::clamp(scheduled + 1, kJobTimelinesMax, kScheduledTimelinesMax)));
  for (auto& [is_other_name, rank, is_first_token, is_healthy, order, lock] : ranked) {
    is_other_name = false;
    order = 0;
  }
  std::ranges::sort(ranked);
  for (const auto& job : ranked) {
    jobs.shown.push_back(std::get<const LockStatus*>(job));
  }
  return jobs;
}

std::vector<JobRun> job_runs(const LockStatus& lock, const std::vector<HoldStatus>& holds,
                             milliseconds now) {
  std::map<std::uint64_t, HoldStatus, std::greater<>> by_token;
  for (const HoldStatus& hold : holds) {
    by_token[hold.token] = hold;
  }
  if (lock.last) {
    by_token[lock.last->token].who = lock.last->who;
    by_token[lock.last->token].how = lock.last->how;
  }
  if (lock.last_run) {
    by_token[lock.last_run->token].outcome = lock.last_run->outcome;
  }
  for (const HolderStatus& holder : lock.holders) {
    by_token[holder.token].who = holder.who;
    by_token[holder.token].how = "holding";
  }
  std::vector<JobRun> runs;
  for (auto& [token, hold] : by_token) {
    hold.token = token;
    runs.push_back(run_of_hold(hold, lock, now));
  }
  mark_slow_runs(runs);
  return runs;
}

std::vector<JobRun> scheduled_job_runs(const LockStatus& lock, const JobFacts& facts,
                                       const DueState& state, DueTime now) {
  std::vector<DueTime> times(state.verdicts.size());
  std::ranges::transform(state.verdicts, times.begin(), &DueVerdict::due);
  times.push_back(state.schedule.next_after(now));
  const std::vector<KnownRun> known = known_runs(lock, facts, times, times.front(), now);
  std::vector<JobRun> runs(known.size());
  std::ranges::transform(known, runs.rbegin(),
                         [&](const KnownRun& run) { return run_of_record(run, lock, facts); });
  mark_slow_runs(runs);
  return runs;
}

std::vector<DueVerdict> missed_due_times(const DueState& state, const std::vector<JobRun>& runs) {
  milliseconds oldest = milliseconds::max();
  for (const JobRun& run : runs) {
    oldest = std::min(oldest, run.started.value_or(oldest));
  }
  std::vector<DueVerdict> found;
  std::size_t count = 0;
  for (const DueVerdict& verdict : state.verdicts | std::views::reverse) {
    if (verdict.is_missed && verdict.verdict != RunVerdict::succeeded &&
        verdict.verdict != RunVerdict::running) {
      found.push_back(verdict);
    }
    if (++count >= kVerdictsMin && verdict.due.time_since_epoch() <= oldest) {
      break;
    }
  }
  return found;
}

}  // namespace dexlock
