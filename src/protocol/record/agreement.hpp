// What the users of a lock agree on by its record, besides who holds it: which jobs are done for
// good, and that somebody wants the lock. None of it grants the lock, or takes it from anybody.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/record/change.hpp"

namespace dexlock {

// Returns the entry of the job `key`, or null if it is not among the latest kDoneJobsMax.
[[nodiscard]] const DoneJob* done_job(const Record& record, std::string_view key);

// Returns true if the job is among the latest ones or the older keys (older_keys.hpp), or if it is
// a past due time. Otherwise it may still be in the lock's archive (key_archive.hpp).
[[nodiscard]] bool is_done(const Record& record, std::string_view key);

// Adds `jobs`. A holder records its own job in the change that releases the lock, so a job whose
// holder died does not count as done.
void note_done(Record& record, std::vector<DoneJob> jobs);

// Stores how the run with `token` ended. A release must always succeed, so a record that is almost
// full keeps its previous outcome.
void note_outcome(Record& record, FencingToken token, JobOutcome outcome);

// From now on `key` is not done; if it is empty, no job is, and the schedule is removed. The
// caller resets a single key in the archive too. Declines with used_up if it is a past due time.
[[nodiscard]] Change forget_done(const Record& base, std::string_view key, const OpId& op,
                                 WallTime now = kWallTimeMax);

// Makes `plea` the latest. Declines with not_held if there is nobody to ask.
[[nodiscard]] Change make_plea(const Record& base, Plea plea, Epoch epoch);

// The same of who comes with work that is newer than the holder's and of all who wait: these must
// hear of it also where nobody holds the lock. Declines where the lock is not to be had now.
[[nodiscard]] Change make_way(const Record& base, Plea plea, Epoch epoch);

// Whoever holds the lock with `token` answers the latest plea, if that was made to it.
[[nodiscard]] Change answer_plea(const Record& base, FencingToken token, const std::string& text,
                                 const OpId& op);

}  // namespace dexlock
