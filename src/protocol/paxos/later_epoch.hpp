// How the only acceptor of a group carries a lock into a later epoch. Such a group needs no
// sealing or loading, because everything that its acceptor has accepted is chosen.
//
// Threads: pure functions.
#pragma once

#include "protocol/paxos/acceptor.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {

// Returns the state with which a lock that was stored as `durable` begins `epoch`. It keeps the
// record, refuses every ballot of an earlier epoch, and takes no fast vote until it is rewritten.
// A state that already belongs to `epoch`, or to a later one, is returned unchanged.
[[nodiscard]] Durable in_epoch(Durable durable, Epoch epoch);

}  // namespace dexlock
