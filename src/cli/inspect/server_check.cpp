#include "cli/inspect/server_check.hpp"

#include "client/admin/job_inspector.hpp"

namespace dexlock {

std::vector<std::string> lock_server_warnings(std::chrono::milliseconds patience) {
  const auto inspector = JobInspector::open({.patience = patience});
  // Reading any lock shows which servers answer. Inspector::servers() would also test a write.
  const auto reading = inspector ? (*inspector)->lock("check") : std::unexpected(inspector.error());
  if (!reading) {
    return {"cannot check the lock servers: " + reading.error().text};
  }
  std::vector<std::string> warnings = (*inspector)->check_lost_servers();
  for (const ServerStatus& server : reading->servers.servers) {
    if (!server.reachable || (!server.votes && !reading->servers.group.empty())) {
      warnings.push_back("lock server " + server.name +
                         (server.reachable ? " is not voting" : " is unreachable") +
                         ", so run dex-lock status");
    }
  }
  return warnings;
}

}  // namespace dexlock
