// The part of reconfigure.cpp that other administrative commands use.
//
// Threads: as admin.hpp.
#pragma once

#include <string>
#include <vector>

#include "client/config/client_context.hpp"
#include "client/engine/runtime.hpp"
#include "dexlock/error.hpp"
#include "dexlock/reconfigure.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {

// Brings a group of native, local or SSH servers to the epoch `least` or beyond, and keeps its
// members. It takes one membership change for every 1,024 epochs (protocol/paxos/epoch_jump.hpp),
// and none if the group has reached that epoch. Every member must be reachable.
[[nodiscard]] Result<void> change_to_epoch(Runtime& runtime, const ClientContext& context,
                                           Epoch least);

// Plans like prepare_reconfiguration(), but does not finish an interrupted change or recovery.
[[nodiscard]] Result<ReconfigurationPlan> preview_reconfiguration(
    Runtime& runtime, const ClientContext& context, const ReconfigurationOptions& options,
    const std::vector<std::string>& usual_list);

}  // namespace dexlock
