// Two fields of a record that only improve reports: `again=` says that a job has run more than
// once, and `lost=` names a departed holder that `l=` had no room for. No decision about the lock
// reads them, and they do not keep a lock from being pruned.
//
// Threads: pure functions.
#pragma once

#include <optional>

#include "protocol/record/record.hpp"

namespace dexlock {

// Call this before a new outcome replaces the last run.
void annotate_next_outcome(Record& record);
[[nodiscard]] bool has_run_repeatedly(const Record& record);

// Notes a holder that crashed or was broken while `l=` still waits for an earlier one to be fenced.
void note_hidden_departure(Record& record, const Holder& holder, EndKind how);
// Returns the holder that left last, from either field.
[[nodiscard]] std::optional<Departed> latest_departure(const Record& record);

}  // namespace dexlock
