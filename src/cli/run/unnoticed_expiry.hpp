// The clocks of a paused virtual machine can stop. Its lease then looks valid after the pause, and
// only the lock servers can show that it had expired. These functions distinguish that from a lock
// that an operator has broken, or that a database has given up in a failover.
//
// Threads: any. It blocks while it reads the history.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "dexlock/inspection.hpp"

namespace dexlock {

enum class ExpiryEvidence {
  none,
  expired,
  overtaken  // The servers no longer show how the hold ended, and a later one has ended too.
};

[[nodiscard]] ExpiryEvidence expiry_evidence(const std::vector<HoldStatus>& history,
                                             std::uint64_t token);

// Call this if the servers have ended a lease that was still valid by this machine's clocks.
// Returns true, and explains it on stderr, if the work may have overlapped with the next holder.
[[nodiscard]] bool report_unnoticed_expiry(const std::map<std::string, std::uint64_t>& tokens);

}  // namespace dexlock
