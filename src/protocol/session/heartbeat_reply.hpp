// Decides what one server's reply to a heartbeat means for the holder. See "The lease: heartbeats
// outside consensus" in protocol.md.
//
// Threads: a pure function.
#pragma once

#include "protocol/lease/renewals.hpp"
#include "protocol/session/grant_history.hpp"
#include "protocol/session/session_setup.hpp"

namespace dexlock::phases {

struct HeartbeatReply {
  Renewals::Sign sign = Renewals::Sign::failed;
  const char* loss = nullptr;  // If this is set, it says why the holder has lost the lock.
  bool lacks_grant = false;    // The server can still accept the grant at its original ballot.
};

[[nodiscard]] HeartbeatReply classify_heartbeat_reply(const Answer& answer,
                                                      const SessionSetup& setup,
                                                      const GrantHistory& history);

inline constexpr const char* kTakenAway = "the lock was taken away";

}  // namespace dexlock::phases
