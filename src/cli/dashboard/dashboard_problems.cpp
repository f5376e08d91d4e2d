// Collects everything that needs an operator's attention for the top of the dashboard.
#include <algorithm>
#include <tuple>
#include <vector>

#include "cli/dashboard/dashboard_sections.hpp"
#include "cli/dashboard/job_runs.hpp"
#include "cli/failover/failover_text.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "cli/text/last_run_text.hpp"
#include "cli/text/shown_text.hpp"

namespace dexlock {
namespace {

PageCell server_state_cell(const ServerStatus& server) {
  if (!server.reachable) {
    return {"unreachable", "bad"};
  }
  return server.votes ? PageCell{"up, voting", "good"} : PageCell{"up, not voting", "busy"};
}

PageCell message_cell(const std::string& message) { return {shown_message(message, "; ", true)}; }

void add_server_problems(PageTable& table, const DashboardLook& look) {
  for (const ServerStatus& server : look.servers.servers) {
    const bool left_out = !server.votes && !look.servers.group.empty();
    if (!server.reachable || left_out || !server.trouble.empty()) {
      table.rows.push_back({{server.name},
                            {server_state_cell(server).text, "bad"},
                            message_cell(server.trouble),
                            {}});
    }
  }
  for (const std::string& problem : look.servers.problems) {
    table.rows.push_back({{"Lock servers"}, {"warning", "busy"}, message_cell(problem), {}});
  }
  for (const std::string& problem : look.locks.troubles) {
    table.rows.push_back({{"Lock servers"}, {"read error", "busy"}, message_cell(problem), {}});
  }
}

void add_package_problems(PageTable& table, const PackageView& package,
                          const DashboardFilter& filter) {
  if (filter.matches(package.name)) {
    if (package.control.run && !package.control.maintenance && package.active() == nullptr) {
      const std::string hosts = package.hosts.empty() ? "" : ": " + hosts_text(package);
      table.rows.push_back({{package.name},
                            {"not running", "bad"},
                            message_cell("no host runs this package" + hosts),
                            {}});
    }
    for (const std::string& obstacle : package.obstacles) {
      table.rows.push_back({{package.name}, {"blocked", "bad"}, message_cell(obstacle), {}});
    }
  }
  for (const HostView& host : package.hosts) {
    const std::string name = package.name + " on " + host.name;
    const PageCell state = package_state_cell(host);
    if ((state.mark == "bad" || host.report.state == PackageState::degraded) &&
        filter.matches(name)) {
      table.rows.push_back({{name}, state, {host.report.error}, {}});
    }
  }
}

void add_lock_problem(PageTable& table, const LockStatus& lock, std::chrono::milliseconds now) {
  if (has_failed_run(lock)) {
    const std::vector<JobRun> runs = job_runs(lock, {}, now);
    const auto run = std::ranges::find(runs, JobRun::Kind::failed, &JobRun::kind);
    if (run != runs.end()) {
      table.rows.push_back(
          {{lock.name}, {run->outcome, "bad"}, {"on " + run->host}, last_success_cell(lock)});
      return;
    }
  }
  const auto holder = std::ranges::find_if(lock.holders, &HolderStatus::lapsed);
  if (holder != lock.holders.end()) {
    table.rows.push_back({{lock.name},
                          {"lapsed", "bad"},
                          {holder->who + " stopped renewing its lease"},
                          last_success_cell(lock)});
  }
}

void add_schedule_problems(PageTable& table, const LockStatus& lock, const JobState& job,
                           WallTime now) {
  const auto add = [&](const PageCell& state, const std::string& details) {
    table.rows.push_back({{lock.name}, state, {details}, last_success_cell(lock)});
  };
  if (job.due && job.due->is_late) {
    add({"late", "bad"}, schedule_summary(lock, *job.due, now));
  }
  if (!job.problem.empty()) {
    add({"unknown", "bad"}, job.problem);
  }
  if (job.due) {
    for (const std::string& warning : verdict_warnings(*job.due, now)) {
      add({"warning", "busy"}, warning);
    }
  }
}

}  // namespace

PageTable problems_table(const DashboardLook& look, const DashboardFilter& filter) {
  PageTable table{
      .id = "problems", .title = "Problems", .heads = {"Name", "State", "Details", "Last success"}};
  // Jobs that matter most come first, and within each rank the crashes come before the failures.
  std::vector<std::tuple<int, bool, const LockStatus*>> others;
  for (const LockStatus& lock : look.locks.locks) {
    if (is_inner_lock(lock.name) || !filter.matches(lock)) {
      continue;
    }
    const JobState& job = look.jobs.of(lock);
    add_schedule_problems(table, lock, job, look.at);
    if (const RunResult result = latest_ended_run(lock).result;
        !job.needs_alert() && (result != RunResult::succeeded || lock.is_held())) {
      others.emplace_back(look.jobs.rank(lock), result == RunResult::failed, &lock);
    }
  }
  add_server_problems(table, look);
  for (const auto& [name, package] : look.packages) {
    add_package_problems(table, package, filter);
  }
  std::ranges::sort(others);
  for (const auto& problem : others) {
    add_lock_problem(table, *std::get<const LockStatus*>(problem), look.at);
  }
  return table;
}

PageTable servers_table(const DashboardLook& look) {
  PageTable table{
      .id = "servers", .title = "Lock servers", .heads = {"Server", "State", "Response time"}};
  for (const ServerStatus& server : look.servers.servers) {
    table.rows.push_back({{server.name}, server_state_cell(server), {shown_time(server.answer)}});
  }
  return table;
}

}  // namespace dexlock
