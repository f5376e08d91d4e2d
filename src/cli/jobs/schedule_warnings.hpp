// Finds likely typing mistakes in the value of --schedule.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "cli/jobs/schedule.hpp"

namespace dexlock {

// Cron does not start the job in such a range either, so the two agree about the due times.
[[nodiscard]] std::optional<std::string> backward_range_warning(const Schedule& schedule);

// Returns an error if the shell has split the value of --schedule among these arguments.
[[nodiscard]] std::optional<std::string> unquoted_schedule_error(
    std::span<const std::string> words);

}  // namespace dexlock
