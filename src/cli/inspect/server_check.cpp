#include "cli/inspect/server_check.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/admin/job_inspector.hpp"

namespace dexlock {

JobCheck with_server_problems(JobCheck check, std::chrono::milliseconds patience) {
  const auto inspector = JobInspector::open({.patience = patience});
  // Reading any lock shows which servers answer. Inspector::servers() would also test a write.
  const auto reading = inspector ? (*inspector)->lock("check") : std::unexpected(inspector.error());
  if (!reading) {
    check.warnings.push_back("cannot check the lock servers: " + reading.error().text);
    return check;
  }
  std::ranges::move((*inspector)->check_lost_servers(), std::back_inserter(check.warnings));
  if (auto warning = (*inspector)->check_room()) {
    check.warnings.push_back(std::move(*warning));
  }
  for (SiteProblem& problem : problems_of_servers(reading->servers)) {
    if (problem.is_alert()) {
      check.warnings.push_back("lock server " + problem.name + " is " + problem.kind +
                               ", so run dex-lock status");
    }
    check.problems.push_back(std::move(problem));
  }
  return check;
}

}  // namespace dexlock
