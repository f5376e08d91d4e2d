// Marks a server that has left the group, so that a host with an old list can never form a second
// group on it. This is the call behind `dex-lock retire`.
//
// Threads: any; the call blocks.
#pragma once

#include <string>

#include "dexlock/api.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

struct RetiredServer {
  // Clients that reach the server are sent to the current group. If this is false, the group has
  // never been reconfigured and has recorded no addresses, so those clients get an error instead.
  bool redirects = false;
};

// `server` is written as in lock_servers. Its store may be empty. The configuration must lead to
// the current group. The call can be repeated.
//   bad_argument  the server is a member of the group, or has the locks of another group
//   no_quorum     the server or a majority of the group does not answer
DEXLOCK_API [[nodiscard]] Result<RetiredServer> retire_server(const std::string& server);

}  // namespace dexlock
