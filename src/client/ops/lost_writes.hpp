// How a lease treats a lock whose servers may have lost the latest grants.
//
// Threads: any.
#pragma once

#include "client/config/config.hpp"
#include "protocol/paxos/group.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

// Returns true if `record` is blocked by the wait after a PostgreSQL failover or restore, and this
// process honors its wait limits meanwhile. That wait is usually much longer than a lease.
[[nodiscard]] bool is_limited_failover_wait(const Config& config, const Record& record);

// Returns true if this process sits out such waits despite the limits of its requests.
[[nodiscard]] bool ignores_limits_after_failover();

// Marks `departed` as unknown if its record comes from a minority of the servers.
[[nodiscard]] Departed as_known_to(const Group& group, Departed departed);

// Returns false if another client may have held the lock after `departed` without leaving a trace.
[[nodiscard]] bool is_known_holder(const Departed& departed);

}  // namespace dexlock
