// Brings a group of lock servers to the epoch that was decided to follow: seals its old members,
// reads what they had, loads the new ones with it, and lets those begin. Whoever does it may be
// killed at any moment: anybody else completes it, also several at once.
//
// Threads: one.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "client/admin/inspection.hpp"
#include "client/config/config.hpp"
#include "dexlock/error.hpp"
#include "register/group.hpp"

namespace dexlock {

struct SuccessionOptions {
  // True for the client that has just decided the change. Locks still work at that point, so it
  // waits for every new member. Any other client is ending an outage and waits for a majority only,
  // but leaves the work to a client that is already making progress.
  bool decided_here = false;
  std::function<void(std::size_t locks)> on_copied = {};  // is called often
  std::function<void()> on_deferred = {};                 // is called often
};

struct SuccessionReport {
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
[[nodiscard]] Result<SuccessionReport> complete_succession(Config config, const Group& next,
                                                           const SuccessionOptions& options = {});

// Returns the members of this epoch and of the one before, together with this host's own list.
[[nodiscard]] Result<std::vector<ServerEntry>> servers_around(
    const Group& group, const std::vector<ServerEntry>& listed);

// Who has voted in the latest epoch that any server tells of, each store once.
[[nodiscard]] std::vector<std::size_t> latest_voters(const Inspection& inspection,
                                                     const Group& group);

}  // namespace dexlock
