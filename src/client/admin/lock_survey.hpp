// The part of a `reconfigure` plan that depends on the locks: how many there are, which are
// damaged, how long they will be unavailable, and whether the new servers can hold them.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <span>

#include "client/admin/blocking_queries.hpp"
#include "dexlock/error.hpp"
#include "dexlock/reconfigure.hpp"
#include "protocol/paxos/group.hpp"

namespace dexlock {

// Reads every lock from the servers `voters` of `present`, so that no problem is first found after
// the group is sealed, and adds the findings to `plan`. Fails if the change could not finish.
[[nodiscard]] Result<void> survey_locks(BlockingQueries& present,
                                        std::span<const std::size_t> voters, const Group& group,
                                        BlockingQueries& target,
                                        const ReconfigurationOptions& options,
                                        ReconfigurationPlan& plan);

}  // namespace dexlock
