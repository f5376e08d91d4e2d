// Makes sure that a lock has the schedule of the job that is starting. It writes only if something
// is new, and only over the schedule that it has read.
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

// Explains why a scheduled start is not skipped, although its due time is `done`.
[[nodiscard]] Error other_command_error(const std::string& name, const DoneJob& done);

}  // namespace dexlock
