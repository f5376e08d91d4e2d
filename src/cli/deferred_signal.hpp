// Lets a command clean up for a few seconds before a signal ends it.
//
// Threads: one.
#pragma once

namespace dexlock {

// From now on, SIGHUP, SIGINT and SIGTERM end the process only after five seconds. A signal that
// the caller has ignored stays ignored.
void defer_ending_signals();

// Returns the first of these signals that has arrived, or 0.
[[nodiscard]] int deferred_signal();

}  // namespace dexlock
