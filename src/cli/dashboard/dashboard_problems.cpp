// The dashboard's tables of problems and lock servers.
#include <set>
#include <string_view>

#include "cli/dashboard/dashboard_sections.hpp"
#include "cli/text/shown_text.hpp"

namespace dexlock {
namespace {

PageCell server_state_cell(const ServerStatus& server) {
  if (!server.reachable) {
    return {"unavailable", "bad"};
  }
  return server.votes ? PageCell{"up, voting", "good"} : PageCell{"up, not voting", "busy"};
}

PageCell message_cell(const std::string& message) { return {shown_message(message, "; ", true)}; }

}  // namespace

PageCell problem_cell(const SiteProblem& problem) {
  if (problem.kind == "snoozed") {
    return {problem.kind, "plain"};
  }
  const bool is_failure = problem.kind == "failed" || problem.kind == "crashed";
  return {problem.kind,
          is_failure || problem.severity < SiteProblem::Severity::warning ? "bad" : "busy"};
}

PageTable problems_table(const DashboardLook& look, const DashboardFilter& filter) {
  PageTable table{.id = "problems",
                  .title = "Problems",
                  .heads = {"Name", "Type", "State", "Alert", "Details"}};
  std::set<std::string_view> matching_locks;
  for (const LockStatus& lock : look.locks.locks) {
    if (!filter.empty() && filter.matches(lock)) {
      matching_locks.insert(lock.name);
    }
  }
  for (const SiteProblem& problem : site_problems(look)) {
    if (filter.empty() || problem.subject == SiteProblem::Subject::server ||
        (problem.subject == SiteProblem::Subject::job
             ? matching_locks.contains(problem.name)
             : filter.matches(problem.name + ' ' + problem.text))) {
      table.rows.push_back({{problem.name.empty() ? "Lock servers" : problem.name},
                            {std::string(problem.subject_word())},
                            problem_cell(problem),
                            {std::string(problem.is_alert() ? problem.severity_word() : "none")},
                            message_cell(problem.text)});
    }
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
