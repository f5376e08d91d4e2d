// The wait for the lock of `run`: one line on a terminal that says why it waits, and signals end
// it.
//
// Threads: one.
#pragma once

#include <memory>
#include <optional>

#include "cli/run/caught_signals.hpp"
#include "cli/run/run_options.hpp"
#include "dexlock/lease.hpp"

namespace dexlock {

struct Acquired {
  Result<std::unique_ptr<Lease>> lease;
  std::optional<int> signal;  // ended the wait
  bool is_deadlock = false;   // An enclosing run holds the lock.
  // The wait timed out while a holder, and nothing else, kept the lock from this run.
  bool was_behind_holder = false;
  bool is_expected = false;  // The refusal needs no message.
};

[[nodiscard]] Acquired wait_for_lock(RunOptions& options, const CaughtSignals& signals);

}  // namespace dexlock
