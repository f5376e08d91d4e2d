// Tells live waiters from silent ones. A waiter counts as alive once its ticket has a higher refresh
// number than it had when the watch first saw it.
//
// Threads: none; the owner serializes calls.
#pragma once

#include <algorithm>
#include <vector>

#include "protocol/lease/queue_view.hpp"

namespace dexlock {

class TicketWatch {
 public:
  // Keeps the first sighting of each client.
  void add(const TicketSighting& sighting) {
    if (first_sighting(sighting.client) == nullptr) {
      first_.push_back(sighting);
    }
  }
  void add(const std::vector<TicketSighting>& sightings) {
    for (const TicketSighting& sighting : sightings) {
      add(sighting);
    }
  }

  [[nodiscard]] const TicketSighting* first_sighting(const ClientId& client) const {
    const auto found = std::ranges::find(first_, client, &TicketSighting::client);
    return found != first_.end() ? &*found : nullptr;
  }
  [[nodiscard]] bool is_alive(const Ticket& ticket) const {
    const TicketSighting* first = first_sighting(ticket.claim.client);
    return first != nullptr && ticket.refresh > first->refresh;
  }

 private:
  std::vector<TicketSighting> first_;
};

}  // namespace dexlock
