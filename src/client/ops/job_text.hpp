// Jobs and pleas as they stand in records, for people and programs.
//
// Threads: pure functions.
#pragma once

#include <string>

#include "dexlock/job.hpp"
#include "lock/record.hpp"

namespace dexlock {

[[nodiscard]] Wanted wanted_of(const Plea& plea, bool newer);
[[nodiscard]] JobDone job_of(const DoneJob& done);

// In one line: who did it, and when.
[[nodiscard]] std::string done_text(const DoneJob& done);

// In one line, who wants the lock of the holder with `token`, and why; empty: nobody has asked it.
[[nodiscard]] std::string wanted_text(const Record& record, FencingToken token);

}  // namespace dexlock
