#include "cli/inspect/schedule_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "cli/inspect/heartbeat_watch.hpp"
#include "cli/inspect/look_options.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "failover/cluster_view.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kRunWatchInterval{250};
// `check --all` names every late job, and gives details for this many.
constexpr std::size_t kLateDetailsMax = 10;

ExitStatus status_of_problems(const SiteProblems& problems) {
  const auto worst = problems.empty() ? SiteProblem::Severity::notice : problems.front().severity;
  return worst == SiteProblem::Severity::critical  ? ExitStatus::overdue
         : worst == SiteProblem::Severity::unknown ? ExitStatus::unknown
                                                   : ExitStatus::ok;
}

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
      return !has_stored_outcome(holder, latest_) && !was_active_since(holder, first_) &&
             (!holder.lapsed || is_presumed_dead);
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
    check.problems = problems_of_job(latest_, job, now);
    check.is_moved = job.is_moved;
    if (job.is_moved) {  // These servers cannot tell whether it is on time.
      check.message = check.problems.front().text;
      return check;
    }
    check.status = status_of_problems(check.problems);
    check.snooze = job.snooze;
    if (job.snooze) {
      check.message = check.problems.front().text;
    } else if (job.due) {
      check.message += (job.problem.empty() ? "" : "; ") + schedule_summary(latest_, *job.due, now);
    }
    if (!job.due) {
      return check;
    }
    check.reasons = job_reasons(latest_, first_, job.ended);
    for (JobReason& reason : check.reasons) {
      if (reason.word == "failed" && job.due->latest_failure) {
        reason.text.clear();  // The summary already has the host and the exit status.
      }
    }
    for (const SiteProblem& problem : check.problems) {
      if (problem.severity == SiteProblem::Severity::warning) {
        check.warnings.push_back(problem.text);
      }
    }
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

std::string why_unreadable(const ServersStatus& servers, const JobInspector& inspector) {
  std::string text = "cannot read from a majority of the lock servers: " +
                     shown_verdict(servers, inspector.store_facts());
  for (const ServerStatus& server : servers.servers) {
    text += server.trouble.empty() ? "" : " | " + server.trouble;
  }
  for (const std::string& problem : servers.problems) {
    text += " | " + problem;
  }
  return text;
}

Result<LocksStatus> locks_of_majority(JobInspector& inspector, const std::string& pattern) {
  auto reading = inspector.locks(pattern);
  // Only a server that has listed and shown all of its locks counts toward this majority.
  if (reading && !reading->servers.has_majority()) {
    return fail(Errc::no_quorum,
                why_unreadable(reading->servers, inspector) +
                    (reading->troubles.empty() ? "" : " | " + reading->troubles.front()));
  }
  return reading;
}

enum class JobStanding { on_time, late, unknown, snoozed, moved };

JobStanding standing_of_job(const JobCheck& job) {
  return job.is_moved                        ? JobStanding::moved
         : job.snooze                        ? JobStanding::snoozed
         : job.status == ExitStatus::overdue ? JobStanding::late
         : job.status == ExitStatus::unknown ? JobStanding::unknown
                                             : JobStanding::on_time;
}

std::string list_of_jobs(const std::vector<JobCheck>& jobs, JobStanding standing) {
  std::string text;
  std::size_t listed = 0;
  for (const JobCheck& job : jobs) {
    if (standing_of_job(job) != standing) {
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
  if (jobs.empty()) {
    return {
        .message =
            "no lock has a schedule; store one with dex-lock once NAME --schedule, and check that "
            "this host uses their lock servers"};
  }
  const auto count = [&](JobStanding standing) {
    return std::ranges::count(jobs, standing, standing_of_job);
  };
  JobCheck sum;
  if (count(JobStanding::late) > 0) {
    sum.status = ExitStatus::overdue;
    sum.message = fmt::format("late: {}; ", list_of_jobs(jobs, JobStanding::late));
  } else if (count(JobStanding::unknown) == 0 && count(JobStanding::moved) == 0) {
    sum.status = ExitStatus::ok;
  }
  sum.message += fmt::format("on time: {} of {} scheduled {}", count(JobStanding::on_time),
                             jobs.size(), jobs.size() == 1 ? "job" : "jobs");
  if (count(JobStanding::unknown) > 0) {
    sum.message += "; cannot check " + list_of_jobs(jobs, JobStanding::unknown);
  }
  if (count(JobStanding::snoozed) > 0) {
    sum.message += "; snoozed: " + list_of_jobs(jobs, JobStanding::snoozed);
  }
  sum.warnings = warnings_of_jobs(jobs);
  if (count(JobStanding::moved) > 0) {
    sum.message += "; moved: " + list_of_jobs(jobs, JobStanding::moved);
  }
  for (const JobCheck& job : jobs) {
    sum.problems.insert(sum.problems.end(), job.problems.begin(), job.problems.end());
  }
  sum.jobs = std::move(jobs);
  return sum;
}

JobCheck check_failover_package(JobInspector& inspector, const LockStatus& first,
                                std::chrono::steady_clock::time_point deadline) {
  const LockStatus latest = watch_heartbeats(inspector, first, deadline);
  const auto reading = locks_of_majority(inspector, first.name + '*');
  if (!reading) {
    return {.name = first.name, .message = reading.error().text};
  }
  const PackageViews packages = package_views(reading->locks, reading->servers.problems);
  const auto found = packages.find(first.name.substr(lock_of("").size()));
  if (found == packages.end()) {
    return {.name = first.name,
            .message = "the lock servers know no such package; see dex-lock failover status"};
  }
  const PackageView& package = found->second;
  JobCheck check{.name = first.name, .problems = problems_of_package(package, reading->locks)};
  check.status = status_of_problems(check.problems);
  const HostView* host = package.active();
  const HolderStatus* holder = unexpired_holder(latest);
  if (check.status == ExitStatus::ok) {
    if (package.control.maintenance) {
      check.message = "in maintenance";
    } else if (!package.control.run || host == nullptr) {
      check.message = "set to be stopped";
    } else {
      const bool is_confirmed = holder == nullptr || was_active_since(*holder, first);
      check.message = fmt::format("{} on {}{}", name_of(host->report.state), host->name,
                                  is_confirmed ? "" : ", but no heartbeat has confirmed that yet");
    }
  }
  for (const SiteProblem& problem : check.problems) {
    check.message += (check.message.empty() ? "" : "; ") + problem.text;
  }
  return check;
}

}  // namespace

JobCheck check_scheduled_job(JobInspector& inspector, const std::string& name,
                             const ScheduleCheckOptions& options) {
  const auto reading = inspector.lock(name);
  if (!reading || !is_read_from_majority(*reading)) {
    return {
        .name = name,
        .message = reading ? why_unreadable(reading->servers, inspector) : reading.error().text};
  }
  JobFacts facts = inspector.facts_of(name);
  if (!facts.schedule && name.starts_with(lock_of("")) && std::ranges::count(name, '/') == 1) {
    return check_failover_package(inspector, reading->lock, options.watch_until);
  }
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
  const auto reading = locks_of_majority(inspector, "*");
  if (!reading) {
    return {.message = reading.error().text};
  }
  std::vector<WatchedJob> jobs;
  for (const LockStatus& lock : reading->locks) {
    if (JobFacts facts = inspector.facts_of(lock.name); facts.schedule) {
      jobs.emplace_back(lock, std::move(facts), options.verdicts);
    }
  }
  watch_runs(inspector, jobs, options.watch_until);
  std::vector<JobCheck> checks(jobs.size());
  std::ranges::transform(jobs, checks.begin(), &WatchedJob::result);
  JobCheck sum = sum_of_checks(std::move(checks));
  for (const auto& [name, package] : package_views(reading->locks, reading->servers.problems)) {
    for (SiteProblem& problem : problems_of_package(package, reading->locks)) {
      if (problem.is_alert()) {  // Only a late job makes `check --all` critical.
        sum.warnings.push_back(lock_of(name) + ": " + problem.text);
      }
      sum.problems.push_back(std::move(problem));
    }
  }
  return sum;
}

}  // namespace dexlock
