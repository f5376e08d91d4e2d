// Describes the runs under a lock and their holders.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "client/admin/lock_facts.hpp"

namespace dexlock {

// Returns the result of one entry in the history of `lock`.
[[nodiscard]] RunResult result_of_hold(const HoldStatus& hold, const LockStatus& lock);

// Returns the newest holder that is not known to have crashed, or null if there is none.
[[nodiscard]] const HolderStatus* unexpired_holder(const LockStatus& lock);

// Returns succeeded, failed, crashed or broken. All text for people uses these words.
[[nodiscard]] std::string_view run_word(RunResult result);
// This also returns interrupted, for a run that exited with 0 and did not succeed.
[[nodiscard]] std::string_view run_word(const JobOutcome& outcome);

// Returns a remark to print after the exit status, or an empty string.
[[nodiscard]] std::string exit_status_hint(const JobOutcome& outcome);

// Returns true if the holder's command has ended, and only --min-hold keeps the lock.
// unexpired_holder() ignores such a holder.
[[nodiscard]] bool has_stored_outcome(const HolderStatus& holder, const LockStatus& lock);

}  // namespace dexlock
