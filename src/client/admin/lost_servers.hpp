// The addresses of the servers that recoveries have given up, and the check that none has returned.
//
// The group stores the addresses as the value of an ordinary lock, which every released server can
// keep and every membership change copies. They only say where to look. A server is retired
// only if this host's own list names it.
//
// Threads: one, which drives the runtime.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "client/admin/blocking_queries.hpp"
#include "client/config/client_context.hpp"
#include "client/engine/former_members.hpp"
#include "dexlock/examination.hpp"

namespace dexlock {

// Moves the addresses that this host has noted before a recovery into the group.
[[nodiscard]] Result<void> publish_lost_servers(Runtime& runtime, const ClientContext& context,
                                                const Group& group);

class LostServerCheck {
 public:
  // Starts to visit the lost servers, and any server of this host's list that is not a member.
  // `queries` must be connected.
  LostServerCheck(BlockingQueries& queries, const GroupMembers& saved);

  // Waits briefly for the visits. Returns a line for each server that could still grant locks.
  [[nodiscard]] std::vector<std::string> problems();
  // Returns those problems, and what was found at each other address.
  [[nodiscard]] std::vector<Diagnosis> diagnoses();

 private:
  void wait();

  BlockingQueries& queries_;
  FormerMembers former_;
  SteadyTime handshakes_due_;
  std::string read_error_;
  bool is_read_denied_ = false;  // That is usual for a monitor, so only doctor reports it.
};

}  // namespace dexlock
