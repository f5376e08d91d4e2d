// Sends changes of the queue to all servers. The functions do nothing if they get no post.
//
// Threads: those of their arguments.
#pragma once

#include <optional>

#include "base/invariant.hpp"
#include "protocol/session/attempts.hpp"
#include "protocol/session/grant_history.hpp"
#include "protocol/session/place_in_line.hpp"

namespace dexlock::phases {

// Returns the request's ID if it posts a ticket, and does not remove one.
inline std::optional<AttemptId> send_post(SessionStep& step, Attempts& attempts,
                                          GrantHistory& history, const std::optional<Post>& post) {
  if (!post) {
    return std::nullopt;
  }
  const AttemptId attempt = attempts.send_to_all(step, *post);
  if (post->remove) {
    return std::nullopt;
  }
  history.before_posting_ticket(step);
  return attempt;
}

inline void send_removal(SessionStep& step, Attempts& attempts,
                         const std::optional<Post>& removal) {
  if (removal) {
    INVARIANT(removal->remove);
    attempts.send_to_all(step, *removal);
  }
}

// Removes the tickets that other clients have stopped refreshing.
inline void remove_expired_tickets(SessionStep& step, Attempts& attempts,
                                   const PlaceInLine& place) {
  for (const Ticket& expired : place.left_behind()) {
    attempts.send_to_all(step, Post{.ticket = expired, .remove = true});
  }
}

}  // namespace dexlock::phases
