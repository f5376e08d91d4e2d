// Writes the record of a free lock to all members at one ballot, with an ordinary round of Paxos.
// A record may be removed only if every member has it, or an older record would outlive it.
//
// Threads: as BlockingQueries.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/admin/blocking_queries.hpp"
#include "client/admin/lock_sights.hpp"

namespace dexlock {

// A server still lists this ticket because it has missed the removal.
struct StaleTicket {
  std::size_t server = 0;
  Ticket ticket;
};

struct UnusedLock {
  std::string name;
  Ballot accepted;          // This is the highest ballot that a member has accepted.
  TokenFloor floor;         // The floor must reach this before the record is removed.
  bool is_aligned = false;  // Every member has accepted that ballot.
  std::vector<StaleTicket> stale_tickets = {};
};

// Describes a lock of which `states` has one entry for each member that has a record.
[[nodiscard]] UnusedLock describe_unused(std::string name, const std::vector<State>& states,
                                         std::size_t members);

// Returns all tickets of a lock, or nothing if a majority of the members may list one of them.
[[nodiscard]] std::optional<std::vector<StaleTicket>> only_stale_tickets(
    const std::vector<ShownState>& shown, std::size_t members);

// A member does not remove a record that has tickets. If a removal fails, the record stays.
void remove_stale_tickets(BlockingQueries& queries, std::span<const UnusedLock> locks);

// Tries once for each lock that is not aligned. A lock stays unaligned if it has been used since it
// was described, or if a member fails. Every server of `queries` must be a member.
void align_records(BlockingQueries& queries, std::span<UnusedLock> locks);

}  // namespace dexlock
