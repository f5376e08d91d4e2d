// Finds the signs that a scheduler starts a job at other times than its schedule says.
//
// Threads: any. It reads the environment and the time zone database.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "cli/jobs/schedule.hpp"

namespace dexlock {

// Returns the warnings about a CRON_TZ variable and about a range that runs backward.
[[nodiscard]] std::vector<std::string> schedule_warnings(const Schedule& schedule, DueTime now);

// The expression is correct under cron, so this warning must not be printed for each run there.
[[nodiscard]] std::optional<std::string> kubernetes_schedule_warning(const Schedule& schedule);

// Returns an error if the shell has split the value of --schedule among these arguments.
[[nodiscard]] std::optional<std::string> unquoted_schedule_error(
    std::span<const std::string> words);

}  // namespace dexlock
