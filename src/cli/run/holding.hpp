// The part of `run` between the grant and the release: hooks, the command, and its outcome.
//
// Threads: one.
#pragma once

#include <chrono>
#include <memory>

#include "cli/run/caught_signals.hpp"
#include "cli/run/deadline_file.hpp"
#include "cli/run/front.hpp"
#include "cli/run/run_options.hpp"
#include "cli/run/sentinel.hpp"
#include "cli/run/wanted_news.hpp"
#include "dexlock/lease.hpp"
#include "os/process/cgroup.hpp"

namespace dexlock {

inline constexpr std::chrono::milliseconds kReleaseLimit{5'000};

struct RunContext {
  const RunOptions& options;
  const CaughtSignals& signals;
  Sentinel& sentinel;
  const Cgroup* group;  // This is null if the command gets no cgroup.
  Front* front;         // This is null without --min-hold.
  const WantedNews& wanted;
};

// Returns the status that `run` exits with, in the form that waitpid reports.
[[nodiscard]] int run_under_lock(const RunContext& context, std::unique_ptr<Lease> lease,
                                 DeadlineFile deadline_file);

}  // namespace dexlock
