// Reads and changes the record in which a group decides its next epoch (register/successor.hpp).
//
// Threads: one.
#pragma once

#include <optional>

#include "client/admin/blocking_queries.hpp"
#include "client/config/client_context.hpp"
#include "dexlock/error.hpp"
#include "register/group.hpp"

namespace dexlock {

// Returns the change that is decided: `next`, or one that another client decided earlier.
// `present` lists the current members.
[[nodiscard]] Result<Group> propose_successor(Runtime& runtime, const ClientContext& present,
                                              const Group& next);

// Records `replacement` in place of the decided change (register/abandonment.hpp).
[[nodiscard]] Result<Group> propose_replacement(Runtime& runtime, const ClientContext& present,
                                                const Group& replacement);

// Returns a change that some server has recorded. It may not have been decided.
[[nodiscard]] std::optional<Group> pending_successor(BlockingQueries& present);

[[nodiscard]] Error changed_meanwhile();

}  // namespace dexlock
