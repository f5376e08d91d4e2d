#include "cli/failover/job_metrics.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <tuple>

#include "cli/jobs/verdict_text.hpp"

namespace dexlock {
namespace {

double unix_seconds(std::chrono::system_clock::time_point time) {
  const auto since_1970 = std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch());
  return std::chrono::duration<double>(since_1970).count();
}

void write_schedule_metrics(MetricsWriter& out, LockRefs jobs, const JobStates& states) {
  write_lock_gauge(out, "job_deadline_time_seconds",
                   "Unix time after which a scheduled job is late, or 0 if its schedule cannot be "
                   "evaluated.",
                   jobs, [&](const LockStatus* job) {
                     const JobState& state = states.of(*job);
                     const bool is_known = state.due && (state.is_late() || state.problem.empty());
                     return is_known ? state.due->deadline.time_since_epoch().count() : 0;
                   });
  std::erase_if(jobs, [&](const LockStatus* job) { return !states.of(*job).due; });
  write_lock_gauge(
      out, "job_missed_runs", "Number of due times that were missed in the last 70 minutes.", jobs,
      [&](const LockStatus* job) {
        return std::ranges::count_if(states.of(*job).due->verdicts, &DueVerdict::is_recent_miss);
      });
  out.begin("job_verdict", MetricKind::gauge,
            "1 for the verdict of the latest missed due time if it is recent or the job is late, "
            "and otherwise of the latest due time.");
  for (const LockStatus* job : jobs) {
    const DueState& state = *states.of(*job).due;
    const auto misses = state.settled_misses();
    const DueVerdict* verdict =
        state.is_late || misses.empty() ? state.verdict_for(state.due) : misses.back();
    if (verdict == nullptr) {
      continue;
    }
    const KnownRun failure = verdict->failure.value_or(
        state.is_late ? state.latest_failure.value_or(KnownRun()) : KnownRun());
    // An alert must name the failure, even while the next attempt is running.
    RunVerdict shown = verdict->verdict;
    if (state.is_late && shown == RunVerdict::running && verdict->failure) {
      shown = failure.result == RunResult::crashed ? RunVerdict::crashed : RunVerdict::failed;
    }
    const std::string status =
        failure.result == RunResult::failed ? std::to_string(failure.exit_status) : "";
    out.sample("",
               metric_labels({{"lock", shown_text(job->name, true)},
                              {"verdict", verdict_word(shown)},
                              {"host", shown_text(failure.host, true)},
                              {"exit_status", status}}),
               1);
  }
}

void write_snooze_metrics(MetricsWriter& out, const std::vector<LockStatus>& locks,
                          const JobStates& states) {
  out.begin("job_snoozed_until_time_seconds", MetricKind::gauge,
            "Unix time until which the job's alerts are snoozed.");
  for (const LockStatus& lock : locks) {
    if (const auto& snooze = states.of(lock).snooze) {
      out.sample("",
                 metric_labels({{"lock", shown_text(lock.name, true)},
                                {"who", shown_text(snooze->who, true)}}),
                 whole_seconds(snooze->until).time_since_epoch().count());
    }
  }
}

}  // namespace

// Earlier versions do not mark a job as repeated, but such a job usually has a higher token.
void sort_by_rank(LockRefs& locks, const JobStates& states) {
  std::ranges::sort(locks, {}, [&](const LockStatus* lock) {
    return std::tuple(states.rank(*lock), ~lock->last_token, std::string_view(lock->name));
  });
}

void write_job_metrics(MetricsWriter& out, const std::vector<LockStatus>& locks,
                       const JobStates& states) {
  LockRefs jobs;
  LockRefs scheduled;
  for (const LockStatus& lock : locks) {
    if (states.is_job(lock)) {
      jobs.push_back(&lock);
    }
    if (states.of(lock).is_scheduled && !states.of(lock).is_moved) {
      scheduled.push_back(&lock);
    }
  }
  sort_by_rank(jobs, states);
  write_schedule_metrics(out, scheduled, states);
  write_snooze_metrics(out, locks, states);
  const std::size_t exported = std::min(jobs.size(), scheduled.size() + kJobsExportedMax);
  out.single("jobs_omitted", MetricKind::gauge, "Number of jobs that have no series of their own.",
             jobs.size() - exported);
  jobs.resize(exported);
  write_lock_gauge(
      out, "job_last_success_time_seconds",
      "Unix time at which the last successful run ended, or 0 if none has succeeded.", jobs,
      [](const LockStatus* job) {
        return !job->last_run ? 0 : job->last_run->last_success.transform(unix_seconds).value_or(0);
      });
  write_lock_gauge(out, "job_last_run_failed",
                   "1 if the latest run failed, crashed, was interrupted or lost its lock.", jobs,
                   [&](const LockStatus* job) { return states.has_failed(*job) ? 1 : 0; });
  write_lock_gauge(out, "job_last_run_crashed",
                   "1 if the latest run stopped renewing its lease without releasing the lock.",
                   jobs, [&](const LockStatus* job) {
                     return states.ended_run(*job).result == RunResult::crashed ? 1 : 0;
                   });
  std::erase_if(jobs, [](const LockStatus* job) { return !job->last_run; });
  write_lock_gauge(out, "job_last_run_exit_status",
                   "Exit status of the last run that stored an outcome.", jobs,
                   [](const LockStatus* job) { return job->last_run->outcome.exit_status; });
  write_lock_gauge(
      out, "job_last_run_start_time_seconds",
      "Unix time at which the last run that stored an outcome started.", jobs,
      [](const LockStatus* job) { return unix_seconds(job->last_run->outcome.started); });
  write_lock_gauge(out, "job_last_run_duration_seconds",
                   "Duration of the last run that stored an outcome.", jobs,
                   [](const LockStatus* job) {
                     return std::chrono::duration<double>(job->last_run->outcome.duration).count();
                   });
}

void write_reservation_metrics(MetricsWriter& out, const std::vector<LockStatus>& locks) {
  const auto oldest = [](const LockStatus* lock) {
    return std::ranges::min_element(lock->reservations, {}, &LockReservation::since)->since;
  };
  LockRefs reserved;
  for (const LockStatus& lock : locks) {
    if (lock.is_reserved()) {
      reserved.push_back(&lock);
    }
  }
  out.single("locks_reserved", MetricKind::gauge, "Number of locks that are reserved.",
             reserved.size());
  // The oldest reservations are the ones that are most likely to have been forgotten.
  std::ranges::sort(reserved, {},
                    [&](const LockStatus* lock) { return std::pair(oldest(lock), lock); });
  reserved.resize(std::min(reserved.size(), kReservedLocksExportedMax));
  write_lock_gauge(out, "lock_reservations", "Number of reservations of the lock.", reserved,
                   [](const LockStatus* lock) { return lock->reservations.size(); });
  write_lock_gauge(out, "lock_reserved_since_time_seconds",
                   "Unix time at which the lock's oldest reservation was made.", reserved,
                   [&](const LockStatus* lock) { return unix_seconds(oldest(lock)); });
}

}  // namespace dexlock
