#include "cli/inspect/schedule_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "cli/inspect/heartbeat_watch.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kRunWatchInterval{250};
// `check --all` names every late job, and gives details for this many.
constexpr std::size_t kLateDetailsMax = 10;

// The readings of one scheduled job.
class WatchedJob {
 public:
  WatchedJob(const LockStatus& lock, JobFacts facts, const VerdictOptions& options)
      : first_(lock), latest_(lock), facts_(std::move(facts)), options_(options) {}

  // Returns true if the job would be late without its holder, which may be alive or dead.
  [[nodiscard]] bool is_undecided() const {
    const auto is_in_doubt = [this](const HolderStatus& holder) {
      const auto run = facts_.runs.find(holder.token);
      const bool is_presumed_dead = run != facts_.runs.end() && run->second.is_presumed_dead;
      return !was_active_since(holder, first_) && (!holder.lapsed || is_presumed_dead);
    };
    if (!is_readable_ || std::ranges::none_of(latest_.holders, is_in_doubt)) {
      return false;
    }
    const auto due = job_state(latest_, facts_, wall_time(), options_).due;
    return due && whole_seconds(wall_time()) > due->deadline_without_run;
  }

  void read_again(JobInspector& inspector) {
    auto reading = inspector.lock(first_.name);
    JobFacts facts = inspector.facts_of(first_.name);
    is_readable_ = reading && is_read_from_majority(*reading) && facts.schedule;
    if (!is_readable_) {
      return;
    }
    latest_ = std::move(reading->lock);
    facts_ = std::move(facts);
    for (HolderStatus& holder : latest_.holders) {
      if (facts_.runs[holder.token].is_presumed_dead && was_active_since(holder, first_)) {
        holder.lapsed = false;
      }
    }
  }

  [[nodiscard]] JobCheck result() const {
    const WallTime now = wall_time();
    const JobState job = job_state(latest_, facts_, now, options_);
    JobCheck check{.name = latest_.name, .message = job.problem, .last_run = latest_.last_run};
    if (!job.due) {
      return check;
    }
    check.status = job.is_late()       ? ExitStatus::overdue
                   : job.needs_alert() ? ExitStatus::unknown
                                       : ExitStatus::ok;
    check.message =
        (job.problem.empty() ? "" : job.problem + "; ") + schedule_summary(latest_, *job.due, now);
    check.reasons = job_reasons(latest_, first_);
    for (JobReason& reason : check.reasons) {
      if (reason.word == "failed" && job.due->latest_failure) {
        reason.text.clear();  // The summary already has the host and the exit status.
      }
    }
    check.warnings = verdict_warnings(*job.due, now);
    check.due = job.due;
    if (latest_.last_run && latest_.last_run->last_success) {
      check.age = std::max(now - unix_time_of(*latest_.last_run->last_success), WallTime(0));
    }
    return check;
  }

 private:
  LockStatus first_;
  LockStatus latest_;
  JobFacts facts_;
  VerdictOptions options_;
  bool is_readable_ = true;
};

void watch_runs(JobInspector& inspector, std::vector<WatchedJob>& jobs,
                std::chrono::steady_clock::time_point deadline) {
  const auto has_time = [&] { return std::chrono::steady_clock::now() < deadline; };
  for (bool is_open = true; is_open && has_time();) {
    is_open = false;
    for (WatchedJob& job : jobs) {
      if (job.is_undecided() && has_time()) {
        job.read_again(inspector);
        is_open = is_open || job.is_undecided();
      }
    }
    if (is_open) {
      inspector.wait(kRunWatchInterval);
    }
  }
}

std::string why_unreadable(const ServersStatus& servers) {
  std::string text = "cannot read from a majority of the lock servers: " + servers.verdict();
  for (const ServerStatus& server : servers.servers) {
    text += server.trouble.empty() ? "" : " | " + server.trouble;
  }
  for (const std::string& problem : servers.problems) {
    text += " | " + problem;
  }
  return text;
}

std::string list_of_jobs(const std::vector<JobCheck>& jobs, ExitStatus status) {
  std::string text;
  std::size_t listed = 0;
  for (const JobCheck& job : jobs) {
    if (job.status != status) {
      continue;
    }
    text += (listed == 0 ? "" : ", ") + job.name;
    if (++listed <= kLateDetailsMax) {
      text += " (" + job.message;
      for (const JobReason& reason : job.reasons) {
        text += reason.is_deliberate ? "; " + reason.word : "";
      }
      text += ')';
    }
  }
  return text;
}

std::vector<std::string> warnings_of_jobs(const std::vector<JobCheck>& jobs) {
  std::vector<std::string> warnings;
  std::string others;
  for (const JobCheck& job : jobs) {
    if (warnings.size() >= kLateDetailsMax && !job.warnings.empty()) {
      others += (others.empty() ? "more jobs with warnings: " : ", ") + job.name;
      continue;
    }
    for (const std::string& warning : job.warnings) {
      warnings.push_back(job.name + ": " + warning);
    }
  }
  if (!others.empty()) {
    warnings.push_back(std::move(others));
  }
  return warnings;
}

JobCheck sum_of_checks(std::vector<JobCheck> jobs) {
  const auto late = std::ranges::count(jobs, ExitStatus::overdue, &JobCheck::status);
  const auto unknown = std::ranges::count(jobs, ExitStatus::unknown, &JobCheck::status);
  JobCheck sum{.status = late > 0      ? ExitStatus::overdue
                         : unknown > 0 ? ExitStatus::unknown
                                       : ExitStatus::ok};
  sum.message = late > 0 ? fmt::format("late: {}; ", list_of_jobs(jobs, ExitStatus::overdue)) : "";
  sum.message += fmt::format("on time: {} of {} scheduled {}", std::ssize(jobs) - late - unknown,
                             jobs.size(), jobs.size() == 1 ? "job" : "jobs");
  if (unknown > 0) {
    sum.message += "; cannot check " + list_of_jobs(jobs, ExitStatus::unknown);
  }
  sum.warnings = warnings_of_jobs(jobs);
  sum.jobs = std::move(jobs);
  return sum;
}

}  // namespace

JobCheck check_scheduled_job(JobInspector& inspector, const std::string& name,
                             const ScheduleCheckOptions& options) {
  const auto reading = inspector.lock(name);
  if (!reading || !is_read_from_majority(*reading)) {
    return {.name = name,
            .message = reading ? why_unreadable(reading->servers) : reading.error().text};
  }
  JobFacts facts = inspector.facts_of(name);
  if (!facts.schedule) {
    const std::string& closed = reading->lock.closed;
    return {.name = name,
            .message =
                "the lock has no schedule; run the job with --schedule, or pass "
                "--succeeded-within" +
                (closed.empty() ? "" : "; the lock is " + explained_gate(closed)),
            .last_run = reading->lock.last_run};
  }
  std::vector<WatchedJob> jobs{{reading->lock, std::move(facts), options.verdicts}};
  watch_runs(inspector, jobs, options.watch_until);
  return jobs.front().result();
}

JobCheck check_scheduled_jobs(JobInspector& inspector, const ScheduleCheckOptions& options) {
  const auto reading = inspector.locks("*");
  if (!reading) {
    return {.message = reading.error().text};
  }
  // Only a server that has listed and shown all of its locks counts toward this majority.
  if (!reading->servers.has_majority()) {
    return {.message = why_unreadable(reading->servers) +
                       (reading->troubles.empty() ? "" : " | " + reading->troubles.front())};
  }
  std::vector<WatchedJob> jobs;
  for (const LockStatus& lock : reading->locks) {
    if (JobFacts facts = inspector.facts_of(lock.name); facts.schedule) {
      jobs.emplace_back(lock, std::move(facts), options.verdicts);
    }
  }
  if (jobs.empty()) {
    return {
        .message =
            "no lock has a schedule; store one with dex-lock once NAME --schedule, and check that "
            "this host uses their lock servers"};
  }
  watch_runs(inspector, jobs, options.watch_until);
  std::vector<JobCheck> checks(jobs.size());
  std::ranges::transform(jobs, checks.begin(), &WatchedJob::result);
  return sum_of_checks(std::move(checks));
}

}  // namespace dexlock
