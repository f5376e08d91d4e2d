// The decisions that depend on all members of a Record. Each one destructures the whole record, so
// a new member does not compile until you have decided what it means for each of them.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <vector>

#include "protocol/record/record.hpp"

namespace dexlock {

// Returns true if the lock is free and its record has nothing but its count to preserve.
[[nodiscard]] bool is_disposable(const Record& record);

// Returns true for the usual record of one holder, which is readable without a trial parse.
[[nodiscard]] bool is_plain_grant(const Record& record);

// Returns true if parsing the record's text is certain to produce an equal record.
[[nodiscard]] bool is_echoed_exactly(const Record& record);

// Returns true if the lock has been used in this group, and has not been pruned since.
[[nodiscard]] bool has_own_state(const Record& record);

// Removes everything that a move carries. The token count, the holders and the gate stay.
[[nodiscard]] Record without_state(const Record& record);

// Returns `target` with the whole state of `source`, for a lock that moves to another group. The
// target's own state stays only where it fills parts that the source lacks, or holds back more
// jobs. A second application changes nothing.
[[nodiscard]] Record with_state_of(const Record& target, const Record& source);

// Returns true if a move would carry the same state from both records.
[[nodiscard]] bool has_same_state(const Record& one, const Record& other);

// Returns the hashes of the finished jobs that `one` lists and `other` does not, newest first.
[[nodiscard]] std::vector<std::string> jobs_only_in(const Record& one, const Record& other);

// Returns one sentence for each part of the state of `target` that with_state_of() replaces or
// keeps, and that could surprise the operator.
[[nodiscard]] std::vector<std::string> own_state_warnings(const std::string& name,
                                                          const Record& target,
                                                          const Record& source);

}  // namespace dexlock
