// Brings a group of lock servers to the epoch that was decided to follow: seals its old members,
// reads what they had, loads the new ones with it, and lets those begin. Whoever does it may be
// killed at any moment: anybody else completes it, also several at once.
//
// Threads: the event loop's. The work for one event is bounded, so leases on the same loop keep
//          being renewed during a large change.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "client/config/config.hpp"
#include "client/engine/async_operation.hpp"
#include "client/engine/runtime.hpp"
#include "dexlock/error.hpp"
#include "protocol/paxos/group.hpp"

namespace dexlock {

struct ChangeOptions {
  // True for the client that has just decided the change. Locks still work at that point, so it
  // waits for every new member. Any other client is ending an outage and waits for a majority only.
  bool decided_here = false;
  // True for a client that leaves the work to another one that is copying the locks. `reconfigure`
  // never does, because the others may be short-lived clients that all exit before they finish.
  bool may_defer = false;
  // This is called often, and must not destroy the operation.
  std::function<void(std::size_t locks)> on_copied = {};
};

struct ChangeReport {
  Group group;  // The change that has begun. It is a replacement if the given one was abandoned.
  std::size_t locks = 0;              // This is 0 if another client has copied them.
  std::chrono::milliseconds pause{};  // from when the first server was sealed
  std::vector<std::string> troubles;  // of servers that are not there yet, each one line
  std::vector<std::string> frozen;    // These locks were unreadable on too many servers.
  std::vector<std::string> unnamed;   // So were the locks with these file names, which are lost.
};

// `config` says how to reach servers. Its list is tried in addition to the addresses in `next`,
// because this host may know the servers by other names.
//   no_quorum   too few old members were sealed, or too few new ones have begun: do it again
//   bad_config  the group has gone on to another epoch meanwhile
[[nodiscard]] OperationHandle start_membership_change(Runtime& runtime, Config config, Group next,
                                                      ChangeOptions options,
                                                      Completion<ChangeReport> done);

// Completes a change that another client has left unfinished. This is the ChangeCompleter of every
// engine that forms groups.
[[nodiscard]] OperationHandle start_change_completion(Runtime& runtime, const Config& config,
                                                      const Group& next, Runtime::Task done);

// Returns the members of this epoch and of the one before, together with this host's own list.
[[nodiscard]] Result<std::vector<ServerEntry>> servers_around(
    const Group& group, const std::vector<ServerEntry>& listed);

}  // namespace dexlock
