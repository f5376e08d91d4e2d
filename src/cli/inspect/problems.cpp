#include "cli/inspect/problems.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "base/server_message.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "cli/text/failover_text.hpp"
#include "cli/text/json_text.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "failover/cluster_view.hpp"

namespace dexlock {
namespace {

using ProblemSeverity = SiteProblem::Severity;

std::string snoozed_job_text(const LockStatus& lock, const JobState& job, const JobSnooze& snooze,
                             WallTime now) {
  std::string text = fmt::format(
      "snoozed by {} until {}", snooze.who,
      job.due ? job.due->schedule.moment_text(whole_seconds(snooze.until), whole_seconds(now))
              : shown_moment(snooze.until));
  text += job.problem.empty() ? "" : "; " + job.problem;
  if (job.due) {
    text += (job.is_late() ? "; late: " : "; ") + schedule_summary(lock, *job.due, now);
  }
  return text;
}

bool is_package_up(const PackageView& package) {
  const HostView* host = package.active();
  return host != nullptr && host->guarded && !package.wait &&
         (host->report.state == PackageState::running ||
          host->report.state == PackageState::degraded);
}

bool is_impaired_host(const HostView& host) {
  const PackageState state = host.report.state;
  return !host.alive || host.report.waits == kCannotTakeOver || state == PackageState::degraded ||
         state == PackageState::failing || state == PackageState::failed;
}

}  // namespace

std::string_view SiteProblem::subject_word() const {
  constexpr std::array kWords{"job", "package", "server"};
  return kWords.at(static_cast<std::size_t>(subject));
}

std::string_view SiteProblem::severity_word() const {
  constexpr std::array kWords{"critical", "unknown", "warning", "notice"};
  return kWords.at(static_cast<std::size_t>(severity));
}

SiteProblems problems_of_job(const LockStatus& lock, const JobState& job, WallTime now) {
  SiteProblems found;
  const auto add = [&](const char* kind, ProblemSeverity severity, std::string text) {
    found.push_back({SiteProblem::Subject::job, lock.name, kind, severity, std::move(text)});
  };
  if (job.is_moved) {
    add("moved", ProblemSeverity::unknown,
        fmt::format("the job has {}; monitor it there, and then run dex-lock once {} --reset here",
                    lock.closed, lock.name));
    return found;
  }
  if (job.snooze) {
    add("snoozed", ProblemSeverity::notice, snoozed_job_text(lock, job, *job.snooze, now));
    return found;
  }
  if (job.due && job.due->is_late) {
    const HolderStatus* holder = unexpired_holder(lock);
    add("late", ProblemSeverity::critical,
        schedule_summary(lock, *job.due, now) +
            (holder != nullptr ? "; held by " + holder->who : ""));
  }
  if (!job.problem.empty()) {
    add("unknown", ProblemSeverity::unknown, job.problem);
  }
  if (job.due) {
    for (std::string& warning : verdict_warnings(*job.due, now)) {
      add("irregular", ProblemSeverity::warning, std::move(warning));
    }
  }
  if (job.needs_alert()) {
    return found;
  }
  // Without a schedule, nothing says that a failed command should ever run again.
  const auto lapsed = std::ranges::find_if(lock.holders, [&](const HolderStatus& holder) {
    return holder.lapsed && !holder.is_stand_in && !has_stored_outcome(holder, lock);
  });
  if (lapsed != lock.holders.end()) {
    add("crashed", ProblemSeverity::notice, lapsed->who + " stopped renewing its lease");
  } else if (job.due && job.due->latest_failure) {
    add("failed", ProblemSeverity::notice, schedule_summary(lock, *job.due, now));
  }
  return found;
}

SiteProblems problems_of_package(const PackageView& package, const std::vector<LockStatus>& locks) {
  SiteProblems found;
  const auto add = [&](const char* kind, ProblemSeverity severity, std::string text) {
    found.push_back({SiteProblem::Subject::package, package.name, kind, severity, std::move(text)});
  };
  if (std::string why = why_control_is_unknown(locks, package.name); !why.empty()) {
    add("unknown", ProblemSeverity::unknown, std::move(why));
    return found;
  }
  if (package.control.run && !package.control.maintenance && !is_package_up(package)) {
    const HostView* last = package.active();
    const bool is_outdated = last != nullptr && last->report.state == PackageState::running;
    add("down", ProblemSeverity::critical,
        fmt::format("no host runs this package; {}{}; see dex-lock failover status {}",
                    is_outdated ? "the last reports were: " : "", hosts_text(package),
                    package.name));
  } else {
    for (const HostView& host : package.hosts) {
      if (is_impaired_host(host)) {
        add("impaired", ProblemSeverity::notice,
            host.name + ": " + state_text(host) +
                (host.report.error.empty() ? "" : " (" + host.report.error + ')'));
      }
    }
  }
  for (const std::string& obstacle : package.obstacles) {
    add("blocked", ProblemSeverity::notice, obstacle);
  }
  return found;
}

SiteProblems problems_of_servers(const SiteReading& site) {
  constexpr auto kServer = SiteProblem::Subject::server;
  const ServersStatus& servers = site.servers;
  SiteProblems found;
  if (!site.has_majority()) {
    found.push_back({kServer, "", "no majority", ProblemSeverity::critical, site.verdict()});
  }
  for (const ServerStatus& server : servers.servers) {
    if (!server.reachable || (!server.votes && !servers.group.empty())) {
      found.push_back({kServer, server.name, server.reachable ? "not voting" : "unavailable",
                       ProblemSeverity::warning, server.trouble});
    } else if (!server.trouble.empty()) {
      found.push_back({kServer, server.name, "impaired", ProblemSeverity::notice, server.trouble});
    }
  }
  for (const std::string& problem : servers.problems) {
    if (problem.contains(kAllLocksBlocked)) {
      found.push_back({kServer, "", "blocked", ProblemSeverity::warning,
                       problem + "; run dex-lock doctor for the next step"});
    } else {
      found.push_back({kServer, "", "impaired", ProblemSeverity::notice, problem});
    }
  }
  for (const std::string& error : site.locks.troubles) {
    found.push_back({kServer, "", "read error", ProblemSeverity::notice, error});
  }
  return found;
}

std::optional<std::string> package_of_lock(const std::string& name) {
  return name.starts_with(lock_of("")) && std::ranges::count(name, '/') == 1
             ? std::optional(name.substr(lock_of("").size()))
             : std::nullopt;
}

SiteProblems site_problems(const SiteReading& site) {
  const std::vector<LockStatus>& locks = site.locks.locks;
  SiteProblems found = problems_of_servers(site);
  for (const auto& [name, package] : site.packages) {
    std::ranges::move(problems_of_package(package, locks), std::back_inserter(found));
  }
  const std::string package_prefix = lock_of("");
  for (const bool is_scheduled : {true, false}) {
    for (const LockStatus& lock : locks) {
      const JobState& job = site.jobs.of(lock);
      if (job.is_scheduled == is_scheduled &&
          (is_scheduled || !lock.name.starts_with(package_prefix))) {
        std::ranges::move(problems_of_job(lock, job, site.at), std::back_inserter(found));
      }
    }
  }
  SiteProblems ordered;
  for (const auto severity : {ProblemSeverity::critical, ProblemSeverity::unknown,
                              ProblemSeverity::warning, ProblemSeverity::notice}) {
    std::ranges::copy_if(found, std::back_inserter(ordered),
                         [&](const SiteProblem& problem) { return problem.severity == severity; });
  }
  return ordered;
}

std::string site_problems_json(const SiteProblems& problems) {
  std::vector<std::string> objects;
  objects.reserve(problems.size());
  for (const SiteProblem& problem : problems) {
    objects.push_back(JsonObject()
                          .add("subject", problem.subject_word())
                          .add_if("name", problem.name)
                          .add("kind", problem.kind)
                          .add("severity", problem.severity_word())
                          .add("message", shown_message(problem.text, "; ", true))
                          .text());
  }
  return json_array(objects);
}

}  // namespace dexlock
