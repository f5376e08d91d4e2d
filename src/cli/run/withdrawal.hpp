// A command that has given up its request for a lock waits until the servers confirm that.
//
// Threads: one.
#pragma once

#include "cli/run/caught_signals.hpp"

namespace dexlock {

// Waits as long as a release may take, or until a signal arrives. It prints a warning if the
// servers have not confirmed the withdrawal by then. With `quiet`, it warns only of a request that
// may still be in the queue.
void wait_for_withdrawal(const CaughtSignals& signals, bool quiet);

}  // namespace dexlock
