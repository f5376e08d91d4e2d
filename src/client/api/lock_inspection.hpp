// Reads one lock for Client::inspect(), over the connections of an engine. It sends only reads, and
// interprets the replies with the same code as `dex-lock show`.
//
// Threads: the event loop's.
#pragma once

#include <string>

#include "client/engine/async_operation.hpp"
#include "client/engine/engine.hpp"
#include "client/ops/time_limit.hpp"
#include "dexlock/lock_info.hpp"

namespace dexlock {

// Fails unless a majority has returned the lock, or all servers show that they were never used.
[[nodiscard]] OperationHandle start_inspection(Engine& engine, std::string name, TimeLimit limit,
                                               Completion<LockInfo> done);

}  // namespace dexlock
