// Native servers never talk to each other. A server that lost its store, or missed a membership
// change, can only learn from a client that it has no vote. The client does that by requesting the
// lock names of the current epoch. The server refuses the request and fails its health check from
// then on (server/vote_problem.hpp). Released servers only refuse it.
//
// Threads: that of the link.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "client/engine/link.hpp"

namespace dexlock {

// Notifies the server behind `link` if it is excluded from the group. `group` is the active group,
// if it is known. `remembered` is the ID of the group that these servers formed before.
inline void notify_if_excluded(Link& link, const LinkGreeting& greeting,
                               const std::optional<Group>& group,
                               const std::optional<std::string>& remembered) {
  const ServerIdentity& server = greeting.identity;
  if (server.incarnation.empty() || (!group && !remembered)) {
    return;
  }
  const Where expected{group ? group->id : *remembered, server.incarnation,
                       group ? group->epoch : Epoch{1}};
  const bool member = group && std::ranges::binary_search(group->members, server.incarnation);
  const bool empty = !server.proposed && !member;
  const bool left_behind = server.proposed && server.proposed->id == expected.group &&
                           server.proposed->epoch < expected.epoch;
  if (empty || left_behind) {
    link.ask(ListKeys{expected}, [](const Told&) {});
  }
}

}  // namespace dexlock
