// Completes a membership change that another client has left unfinished.
#pragma once

#include "client/engine/async_operation.hpp"
#include "client/engine/runtime.hpp"
#include "register/group.hpp"

namespace dexlock {

// This is the ChangeCompleter of every engine that forms groups.
[[nodiscard]] OperationHandle start_change_completion(Runtime& runtime, const Config& config,
                                                      const Group& next, Runtime::Task done);

}  // namespace dexlock
