#include "cli/dashboard/job_runs.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <tuple>

#include "cli/dashboard/dashboard_look.hpp"
#include "cli/text/job_state.hpp"
#include "cli/text/last_run_text.hpp"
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
    run.outcome = result == RunResult::crashed ? "crashed" : "lock broken";
  }
  return run;
}

void mark_slow_runs(std::vector<JobRun>& runs) {
  std::vector<milliseconds> durations;
  for (const JobRun& run : runs) {
    if (run.kind == JobRun::Kind::succeeded) {
      durations.push_back(*run.duration);
    }
  }
  const auto usual = usual_length(std::move(durations));
  for (JobRun& run : runs) {
    if (usual && run.kind != JobRun::Kind::failed && run.duration > *usual * 2 &&
        run.duration > *usual + kUnusualMin) {
      run.kind = JobRun::Kind::slow;
      run.outcome += ", slow";
    }
  }
}

}  // namespace

JobSelection select_jobs(const std::vector<LockStatus>& locks, const DashboardFilter& filter) {
  JobSelection jobs;
  for (const LockStatus& lock : locks) {
    if (is_job_lock(lock) && filter.matches(lock)) {
      jobs.shown.push_back(&lock);
    }
  }
  jobs.total = jobs.shown.size();
  // The addresses keep the locks in the order of their names.
  std::ranges::sort(jobs.shown, {}, [&](const LockStatus* lock) {
    return std::tuple(!filter.is_exactly(lock->name), lock->last_token <= 1, !has_failed_run(*lock),
                      ~lock->last_token, lock);
  });
  jobs.shown.resize(std::min(jobs.total, kJobTimelinesMax));
  std::ranges::sort(jobs.shown, {}, [](const LockStatus* lock) {
    return std::tuple(lock->last_token <= 1, !has_failed_run(*lock), lock);
  });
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
    const auto previous = by_token.find(token - 1);
    runs.back().follows_gap = token > 1 && (previous == by_token.end() ||
                                            (!previous->second.from && !previous->second.outcome));
  }
  mark_slow_runs(runs);
  return runs;
}

std::vector<JobPause> job_pauses(const std::vector<JobRun>& runs, milliseconds now) {
  std::vector<milliseconds> starts;
  for (const JobRun& run : runs) {
    if (run.started && run.kind != JobRun::Kind::unknown) {
      starts.push_back(*run.started);
    }
  }
  std::ranges::sort(starts);
  std::vector<milliseconds> intervals;
  for (std::size_t at = 1; at < starts.size(); ++at) {
    intervals.push_back(starts[at] - starts[at - 1]);
  }
  const auto usual = usual_length(intervals);
  if (!usual || *usual < kUnusualMin) {
    return {};
  }
  const milliseconds tolerance = *usual / 5;
  const auto regular = std::ranges::count_if(intervals, [&](milliseconds interval) {
    return std::chrono::abs(interval - *usual) <= tolerance;
  });
  if (regular * 3 < std::ssize(intervals) * 2) {
    return {};
  }
  std::vector<JobPause> pauses;
  for (std::size_t at = 1; at < starts.size(); ++at) {
    const bool is_known = std::ranges::none_of(runs, [&](const JobRun& run) {
      return run.follows_gap && run.started > starts[at - 1] && run.started <= starts[at];
    });
    if (is_known && starts[at] - starts[at - 1] > *usual * 3 / 2) {
      pauses.push_back({starts[at - 1] + *usual - tolerance, starts[at] - *usual / 2});
    }
  }
  // If the newest run has no known start, it may well have been on time.
  if (runs.front().started && now - starts.back() > *usual + tolerance) {
    pauses.push_back({starts.back() + *usual - tolerance, now});
  }
  return pauses;
}

}  // namespace dexlock
