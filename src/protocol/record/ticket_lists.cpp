#include "protocol/record/ticket_lists.hpp"

#include <algorithm>

#include "protocol/record/quorum.hpp"

namespace dexlock {

bool shows(const std::vector<Ticket>& list, const Ticket& ticket) {
  return std::ranges::any_of(
      list, [&](const Ticket& one) { return one.claim.client == ticket.claim.client; });
}

Standing standing(std::size_t denying, std::size_t heard, std::size_t servers) {
  if (servers - denying < majority(servers)) {
    return Standing::incomplete;
  }
  return heard - denying < majority(servers) ? Standing::doubtful : Standing::complete;
}

Standing TicketLists::standing_of(const Ticket& ticket) const {
  const auto denying = std::ranges::count_if(lists_, [&](const auto& one) {
    const auto& [list, is_head] = one;
    return (is_head ? senior(ticket, list->back()) : has_room(list->size())) &&
           !shows(*list, ticket);
  });
  return standing(static_cast<std::size_t>(denying), lists_.size(), servers_);
}

bool TicketLists::any_shows(const Ticket& ticket) const {
  return std::ranges::any_of(lists_, [&](const auto& one) { return shows(*one.first, ticket); });
}

}  // namespace dexlock
