// Makes sure that a lock has the schedule of the job that is starting. The operation runs alongside
// the request for the lock, so it adds no round trip. It writes only if something is new.
//
// Threads: the event loop's.
#pragma once

#include <stop_token>
#include <string>

#include "client/engine/async_operation.hpp"
#include "client/engine/engine.hpp"
#include "client/ops/schedule_update.hpp"

namespace dexlock {

// Keeps trying during an outage, until `stop` ends it with outcome_unknown. With a token that
// cannot be stopped, it makes one attempt.
[[nodiscard]] OperationHandle start_storing_schedule(Engine& engine, std::string name,
                                                     ScheduleUpdate update,
                                                     const std::stop_token& stop,
                                                     Completion<ScheduleOutcome> done);

}  // namespace dexlock
