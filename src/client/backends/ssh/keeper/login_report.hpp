// Reports how an SSH login has ended. Whichever process has the login at its end writes the report:
// the command, the keeper or a background script. A report is one of the texts below, or ssh's
// error output. An empty report means that the process was killed.
//
// Threads: any.
#pragma once

#include <string_view>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

inline constexpr std::string_view kLoggedInReport = "logged in\n";
inline constexpr std::string_view kNotStartedReport = "not started\n";
inline constexpr std::string_view kFailedReport = "failed\n";

// Writes `text` and closes `report`. Does nothing if `report` is already closed.
void report_login(UniqueFd& report, std::string_view text);

}  // namespace dexlock
