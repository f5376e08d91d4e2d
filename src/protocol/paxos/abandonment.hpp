// How a membership change that was decided but cannot finish is abandoned.
//
// The decided change is replaced by a change that keeps the old members and has the same epoch
// number. A server enters at most one change per epoch number, and a change begins only after a
// majority of the old members has entered that very change. So once a majority has entered the
// replacement, the abandoned change can never begin, whatever a paused client does later.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <vector>

#include "protocol/paxos/group.hpp"
#include "protocol/record/terms.hpp"

namespace dexlock {

struct Change;

// Returns true if both describe one change. The addresses may differ, since each host may have its
// own names for the servers. A client counts a server as sealed only if this holds.
[[nodiscard]] bool same_change(const Group& one, const Group& other);

// Returns true if a server whose latest entry is `standing` may enter `wanted`.
[[nodiscard]] bool may_enter(const Group& standing, const Group& wanted);

// Returns the change that replaces `decided`. `addresses` has the address of each member of
// `present`, in the same order.
[[nodiscard]] Group replacement_for(const Group& decided, const Group& present,
                                    const std::vector<std::string>& addresses);

// Stores `replacement` as the successor, so that later clients work on it instead of the abandoned
// change. Safety does not depend on this record. Declines like decide_successor().
[[nodiscard]] Change replace_successor(const Record& base, const Group& replacement, Epoch epoch,
                                       const OpId& op);

}  // namespace dexlock
