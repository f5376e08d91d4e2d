// A message about one server may start with "NAME: ". The public API and released servers offer
// such messages only as text, and no other code searches them for the name.
//
// Threads: a pure function.
#pragma once

#include <string>

namespace dexlock {

// This replaces the count of reachable servers if the client itself is at fault.
inline constexpr const char* kRejectedClientVerdict =
    "no majority, so no lock can be acquired; correct this client's login or configuration";

// A message contains these words from a failover or restore until a client has waited it out.
inline constexpr const char* kAllLocksBlocked = "all locks are blocked";

[[nodiscard]] inline std::string without_server_name(const std::string& message,
                                                     const std::string& server) {
  const std::string prefix = server + ": ";
  return message.starts_with(prefix) ? message.substr(prefix.size()) : message;
}

}  // namespace dexlock
