// A handover names the boot IDs that its proposer has seen. A server that still has one of them has
// lost none of the successor's heartbeats, so even a host without saved state can tell that the
// successor never claimed the lock [protocol: handover]. The IDs are stored as hashes in an extra
// part of the holder, which all released versions preserve.
//
// Invariants:  only the proposal that creates a grant adds boot IDs to it.
// Threads:     pure functions.
#pragma once

#include <vector>

#include "protocol/record/ids.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

// Adds `boots` to each successor that `next` lists and `base` does not. If a grant leaves little
// room in the record, this removes the boot IDs of all holders instead.
void note_handover_boots(const Record& base, Record& next, const std::vector<BootId>& boots);

// Returns true if the handover to `holder` names `boot`. That proves nothing unless the holder
// comes from a chosen record.
[[nodiscard]] bool names_handover_boot(const Holder& holder, const BootId& boot);

}  // namespace dexlock
