// Decides whether a waiter has become the holder by a handover, and when its lease ends. See
// "Handover" in protocol.md. The following race determines the lease:
//
//  1. The waiter reads its clock, and sends refresh 7 of its ticket to all servers.
//  2. The holder sees the ticket, and proposes a record that lists the waiter with refresh 7.
//  3. The waiter does not know of that record yet, and sends refresh 8.
//  4. The servers accept the record, and an observer begins to watch the new holder. That is after
//     step 1, but may be before step 3. A lease that counts from step 1 therefore ends before any
//     observation does. A lease that counted from step 3 could end later.
//  5. One server shows the record to the waiter. That proves nothing, because another proposal may
//     still replace it. The record is chosen when a majority shows it at the same ballot.
//  6. If too little of the lease is left, the waiter does not use it. Its next read then leads to a
//     grant of its own.
//
// Threads: a pure function.
#pragma once

#include <optional>

#include "protocol/lease/lease_deadline.hpp"
#include "protocol/paxos/proposer.hpp"
#include "protocol/session/contender.hpp"

namespace dexlock::phases {

struct ReceivedHandover {
  FencingToken token;
  Ballot ballot;
  Value record;
  LeaseDeadline deadline;
  Nanoseconds lease{};            // This applies from the first renewal.
  std::optional<Sticky> promise;  // The servers made it for the successor's next ballot.
};

[[nodiscard]] std::optional<ReceivedHandover> received_handover(const Contender& contender,
                                                                Instant now);

}  // namespace dexlock::phases
