// Whether a ticket stands on a majority, by what some of the servers list. A server that has missed
// the removal of a ticket lists it still, and only the others can tell that it is worth nothing.
//
// Threads: plain values and pure functions.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "protocol/record/ticket.hpp"

namespace dexlock {

enum class Standing {
  complete,    // a majority does not deny it
  doubtful,    // the servers that were not heard would have to tell
  incomplete,  // so many deny it that no majority lists it
};

// With whatever refresh.
[[nodiscard]] bool shows(const std::vector<Ticket>& list, const Ticket& ticket);

// A list of this length denies the tickets that it lacks. In a crowd a ticket may have found room
// on one server only; passed over, it would keep that room for ever.
[[nodiscard]] constexpr bool has_room(std::size_t tickets) {
  constexpr std::size_t kJustLeft = 8;
  return tickets + kJustLeft < kTicketsPerReplyMax;
}

// Of `servers`, `heard` have shown their lists, and `denying` of these deny the ticket.
[[nodiscard]] Standing standing(std::size_t denying, std::size_t heard, std::size_t servers);

class TicketLists {
 public:
  explicit TicketLists(std::size_t servers) : servers_(servers) {}

  // The list must outlive this object. `is_head` means that the server has left out later tickets.
  void add(const std::vector<Ticket>& list, bool is_head = false) {
    lists_.push_back({&list, is_head});
  }

  [[nodiscard]] Standing standing_of(const Ticket& ticket) const;
  [[nodiscard]] bool any_shows(const Ticket& ticket) const;

 private:
  std::size_t servers_;
  std::vector<std::pair<const std::vector<Ticket>*, bool>> lists_;
};

}  // namespace dexlock
