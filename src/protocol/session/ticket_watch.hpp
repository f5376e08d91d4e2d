// Tells live waiters from silent ones. A waiter counts as alive once its ticket has a higher
// refresh number than it had when the watch first saw it.
//
// Threads: none; the owner serializes calls.
#pragma once

#include <algorithm>
#include <cstdint>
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
  // Adds the sightings, and forgets all other clients.
  void follow(const std::vector<TicketSighting>& listed) {
    std::erase_if(first_, [&](const TicketSighting& first) {
      return std::ranges::find(listed, first.client, &TicketSighting::client) == listed.end();
    });
    add(listed);
  }
  // Tickets with higher numbers have only just been drawn, so their waiters are alive too.
  void trust_above(std::uint32_t number) { trusted_above_ = number; }

  [[nodiscard]] const TicketSighting* first_sighting(const ClientId& client) const {
    const auto found = std::ranges::find(first_, client, &TicketSighting::client);
    return found != first_.end() ? &*found : nullptr;
  }
  [[nodiscard]] bool is_alive(const Ticket& ticket) const {
    const TicketSighting* first = first_sighting(ticket.claim.client);
    return ticket.number > trusted_above_ || (first != nullptr && ticket.refresh > first->refresh);
  }

 private:
  std::vector<TicketSighting> first_;
  std::uint32_t trusted_above_ = kTicketNumberMax;
};

}  // namespace dexlock
