// How a lease treats a lock whose servers may have lost the latest grants.
//
// Threads: any.
#pragma once

#include <string>

#include "client/config/config.hpp"
#include "client/engine/cluster.hpp"
#include "protocol/paxos/group.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

// Returns true if `record` is blocked by the wait after a PostgreSQL failover or restore, and this
// process honors its wait limits meanwhile. That wait is usually much longer than a lease.
[[nodiscard]] bool is_limited_failover_wait(const Config& config, const Record& record);

// Returns true if this process sits out such waits despite the limits of its requests.
[[nodiscard]] bool ignores_limits_after_failover();

// Describes the wait after a failover or restore, with its remaining time. The text is empty if the
// store is not known to be waiting. Only the event loop may call this.
[[nodiscard]] std::string failover_wait_text(const Cluster& cluster);

// Marks `departed` as unknown if its record comes from a minority of the servers.
[[nodiscard]] Departed as_known_to(const Group& group, Departed departed);

// Returns false if another client may have held the lock after `departed` without leaving a trace.
[[nodiscard]] bool is_known_holder(const Departed& departed);

}  // namespace dexlock
