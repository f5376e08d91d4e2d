// The rule for what a lock takes along when it moves to another group.
//
// The lock arrives with the whole state that it had at the source. If the destination has used the
// same name independently, its own state stays only where it takes nothing away from that: it fills
// the parts that the source lacks, and it may hold back more jobs, but never fewer.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <vector>

#include "protocol/record/record.hpp"

namespace dexlock {

// Returns true if the lock has been used in this group, and has not been pruned since.
[[nodiscard]] bool has_own_state(const Record& record);

// Removes everything that a move carries. The token count, the holders and the gate stay.
[[nodiscard]] Record without_state(const Record& record);

// Returns `target` with the state of `source`. A second application changes nothing.
[[nodiscard]] Record with_state_of(const Record& target, const Record& source);

// Returns true if a move would carry the same state from both records.
[[nodiscard]] bool has_same_state(const Record& one, const Record& other);

// Returns one sentence for each part of the state of `target` that with_state_of() replaces or
// keeps, and that could surprise the operator.
[[nodiscard]] std::vector<std::string> own_state_warnings(const std::string& name,
                                                          const Record& target,
                                                          const Record& source);

}  // namespace dexlock
