#include "cli/inspect/schedule_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "cli/jobs/verdict_text.hpp"
#include "failover/cluster_view.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {
namespace {

// `check --all` names every late job, and gives details for this many.
constexpr std::size_t kLateDetailsMax = 10;

ExitStatus status_of_problems(const SiteProblems& problems) {
  const auto worst = problems.empty() ? SiteProblem::Severity::notice : problems.front().severity;
  return worst == SiteProblem::Severity::critical  ? ExitStatus::overdue
         : worst == SiteProblem::Severity::unknown ? ExitStatus::unknown
                                                   : ExitStatus::ok;
}

JobCheck check_schedule(const SiteReading& site, const LockStatus& lock) {
  const JobState& job = site.jobs.of(lock);
  JobCheck check{.name = lock.name, .message = job.problem, .last_run = lock.last_run};
  check.problems = problems_of_job(lock, job, site.at);
  check.status = status_of_problems(check.problems);
  check.snooze = job.snooze;
  if (job.snooze || job.is_moved) {
    check.message = check.problems.front().text;
  } else if (job.due) {
    check.message += (job.problem.empty() ? "" : "; ") + schedule_summary(lock, *job.due, site.at);
  }
  if (!job.due) {
    return check;
  }
  check.reasons = job_reasons(lock, site.jobs.facts_of(lock));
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
  if (lock.last_run && lock.last_run->last_success) {
    check.age = std::max(site.at - unix_time_of(*lock.last_run->last_success), WallTime(0));
  }
  return check;
}

// Returns the kind of the job's main problem, or an empty string if the job is on time.
std::string_view standing_of_job(const JobCheck& job) {
  return job.snooze || job.status != ExitStatus::ok ? std::string_view(job.problems.front().kind)
                                                    : "";
}

std::string list_of_jobs(const std::vector<JobCheck>& jobs, std::string_view standing) {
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
        text += reason.brief.empty() ? "" : "; " + reason.brief;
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
    return {.status = ExitStatus::ok, .message = "no lock has a schedule"};
  }
  const auto count = [&](std::string_view standing) {
    return std::ranges::count(jobs, standing, standing_of_job);
  };
  JobCheck sum;
  if (count("late") > 0) {
    sum.status = ExitStatus::overdue;
    sum.message = fmt::format("late: {}; ", list_of_jobs(jobs, "late"));
  } else if (count("unknown") == 0 && count("moved") == 0) {
    sum.status = ExitStatus::ok;
  }
  sum.message += fmt::format("on time: {} of {} scheduled {}", count(""), jobs.size(),
                             jobs.size() == 1 ? "job" : "jobs");
  if (count("unknown") > 0) {
    sum.message += "; cannot check " + list_of_jobs(jobs, "unknown");
  }
  if (count("snoozed") > 0) {
    sum.message += "; snoozed: " + list_of_jobs(jobs, "snoozed");
  }
  sum.warnings = warnings_of_jobs(jobs);
  if (count("moved") > 0) {
    sum.message += "; moved: " + list_of_jobs(jobs, "moved");
  }
  for (const JobCheck& job : jobs) {
    sum.problems.insert(sum.problems.end(), job.problems.begin(), job.problems.end());
  }
  sum.jobs = std::move(jobs);
  return sum;
}

JobCheck check_failover_package(const SiteReading& site, const PackageView& package) {
  JobCheck check{.name = lock_of(package.name),
                 .problems = problems_of_package(package, site.locks.locks)};
  check.status = status_of_problems(check.problems);
  const HostView* host = package.active();
  if (check.status == ExitStatus::ok) {
    if (package.control.maintenance) {
      check.message = "in maintenance";
    } else if (!package.control.run || host == nullptr) {
      check.message = "set to be stopped";
    } else {
      const bool is_confirmed = !site.undecided.contains(check.name);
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

bool depends_on_holder(const SiteReading& site, const LockStatus& lock) {
  const auto& due = site.jobs.of(lock).due;
  return due && whole_seconds(site.at) > due->deadline_without_run;
}

JobCheck check_scheduled_job(const SiteReading& site, const std::string& name) {
  const LockStatus lock = site.lock(name);
  if (site.jobs.of(lock).is_scheduled) {
    return check_schedule(site, lock);
  }
  if (const auto package = package_of_lock(name)) {
    return site.packages.contains(*package)
               ? check_failover_package(site, site.packages.at(*package))
               : JobCheck{
                     .name = name,
                     .message =
                         "the lock servers know no such package; see dex-lock failover status"};
  }
  return {.name = name,
          .message =
              "the lock has no schedule; run the job with --schedule, or pass --succeeded-within" +
              (lock.closed.empty() ? "" : "; the lock is " + explained_gate(lock.closed)),
          .last_run = lock.last_run};
}

JobCheck check_scheduled_jobs(const SiteReading& site) {
  // A monitor with a wrong address sees such a store, and so does one that has missed a migration.
  if (std::ranges::all_of(site.locks.locks, [&](const LockStatus& lock) {
        return migration_stage(lock.closed) == MigrationStage::moved &&
               !site.jobs.of(lock).is_scheduled;
      })) {
    return {.message =
                "these lock servers have no locks, so no lock has a schedule; check with dex-lock "
                "status that this host uses the same servers as your jobs, or store a schedule "
                "with dex-lock once NAME --schedule"};
  }
  std::vector<JobCheck> jobs;
  for (const LockStatus& lock : site.locks.locks) {
    if (site.jobs.of(lock).is_scheduled) {
      jobs.push_back(check_schedule(site, lock));
    }
  }
  JobCheck sum = sum_of_checks(std::move(jobs));
  for (const auto& [name, package] : site.packages) {
    const JobCheck check = check_failover_package(site, package);
    if (sum.jobs.empty() && check.status == ExitStatus::ok) {
      sum.message += "; " + check.name + ": " + check.message;
    }
    for (const SiteProblem& problem : check.problems) {
      if (problem.is_alert()) {  // Only a late job makes `check --all` critical.
        sum.warnings.push_back(check.name + ": " + problem.text);
      }
      sum.problems.push_back(problem);
    }
  }
  return sum;
}

}  // namespace dexlock
