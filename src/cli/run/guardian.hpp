// Runs one program under the lock. GuardianMachine makes the decisions, and this file does the I/O.
//
// Invariants:  it never waits for a hook, a lock server or a reader of its output.
// Threads:     one.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "cli/run/caught_signals.hpp"
#include "cli/run/deadline_file.hpp"
#include "cli/run/rules/program_result.hpp"
#include "cli/run/run_options.hpp"
#include "cli/run/sentinel.hpp"
#include "cli/run/wanted_news.hpp"
#include "dexlock/lease.hpp"

namespace dexlock {

struct GuardianContext {
  const RunOptions& options;
  Lease& lease;
  Sentinel& sentinel;
  const CaughtSignals& signals;
  const DeadlineFile& deadline_file;
  const WantedNews& wanted;
  std::vector<std::string> settings;  // Hooks get these variables, each written as NAME=VALUE.
};

// Returns when the program has exited. If it had to be stopped, all its processes are gone by then.
[[nodiscard]] ProgramResult run_guarded_program(const GuardianContext& context,
                                                const Sentinel::Program& program,
                                                std::optional<std::chrono::milliseconds> limit);

// Prints an error of the watchdog, and returns the exit status for it.
[[nodiscard]] int watchdog_status(const Error& error);

}  // namespace dexlock
