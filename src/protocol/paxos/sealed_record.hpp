// How the locks go from one epoch of a group to the next: each member of the old one is sealed, a
// majority of what they had then is read, and every member of the new one is loaded with what
// follows from that, before it votes.
//
// Threads: plain values and pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "protocol/paxos/acceptor.hpp"
#include "protocol/record/ids.hpp"
#include "protocol/record/ticket.hpp"

namespace dexlock {

// What one server had of one lock when it was sealed, or is to begin with.
struct SealedRecord {
  std::string name;
  Durable durable;
  std::vector<Ticket> tickets;  // so that those who wait keep their places
  bool damaged = false;         // The server has this lock, but cannot read its record.
};

// What each member of `epoch` begins with, for a lock of which `sealed` of the `servers` members of
// the epoch before tell: one entry for each server that was read, absent_record() where it had
// nothing. Requires: a majority of them. What comes out is `copied`: no vote of the new member.
[[nodiscard]] SealedRecord carried_over(const std::vector<SealedRecord>& sealed,
                                        std::size_t servers, Epoch epoch);

// Returns what the members of `epoch` begin with for a lock that fewer than a majority of the old
// members can read. `sound` has the readable copies, and may be empty. The chosen value is unknown,
// so the result is frozen: no client gets the lock until an operator unfreezes it.
[[nodiscard]] SealedRecord quarantined(const std::string& name,
                                       const std::vector<SealedRecord>& sound, Epoch last,
                                       Epoch epoch);

}  // namespace dexlock
