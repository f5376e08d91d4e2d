// Lets an SSH login finish after its command no longer needs it.
//
// sshd counts a connection that is dropped before authentication against the client's address. A
// command must not wait for a slow server either. So a small shell script takes over: it waits for
// the first line from the server, for 15 s at most, then kills ssh and reports how the login ended.
// Without /bin/sh or timeout(1), ssh is killed immediately.
//
// Threads:     any.
// Never does:  wait, or keep any of the caller's other descriptors open.
#pragma once

#include <string_view>

#include "net/line_process.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

inline constexpr std::string_view kLoggedInReport = "logged in\n";

// The script writes kLoggedInReport or ssh's error output to `report`, which may be invalid.
void finish_login_in_background(DetachedProcess ssh, const UniqueFd& report);

}  // namespace dexlock
