// How a group of several servers skips epochs to raise its tokens. A jump is a membership change
// that keeps the members and goes to the next multiple of kEpochsLeftOut. It goes no further, so a
// recovery from a member that has missed the jump still chooses a later epoch.
//
// Threads: pure functions.
#pragma once

#include "protocol/paxos/group.hpp"
#include "protocol/record/terms.hpp"

namespace dexlock {

struct Change;

// Returns the epoch that follows `present` on the shortest way to `least` or beyond.
[[nodiscard]] Epoch epoch_toward(Epoch present, Epoch least);

// Returns true if `change` skips epochs and takes its locks from its own members only.
[[nodiscard]] bool is_jump(const Group& change);

// This is decide_successor() for a jump. The number of a jump does not show which epoch it follows,
// so it declines with gate_closed unless the present `epoch` is the one in which it was `planned`.
[[nodiscard]] Change decide_jump(const Record& base, const Group& next, Epoch planned, Epoch epoch,
                                 const OpId& op);

}  // namespace dexlock
