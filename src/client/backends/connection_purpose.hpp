// What a command needs its connections for. This decides which connections of earlier commands it
// may use, because an old one may lead to a server that its name no longer refers to.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <string>

namespace dexlock {

inline constexpr std::chrono::seconds kReusedAgeMax{60};

struct ConnectionPurpose {
  enum class Kind {
    request,  // It needs one that is younger than kReusedAgeMax, and has the current destination.
    standby,  // It prefers such a connection, but uses any to `group` until that one works.
    hold,     // A renewal or release uses any connection to `group`.
  };

  Kind kind = Kind::request;
  std::string group{};
};

}  // namespace dexlock
