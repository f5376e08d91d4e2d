// Reads the record of one lock without changing it.
#pragma once

#include <chrono>
#include <string>

#include "client/engine/async_operation.hpp"
#include "client/engine/engine.hpp"
#include "client/ops/time_limit.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

// Returns the newest record that a majority has. A lock that has never been used is free.
// Errors: no_quorum, bad_config, not_permitted, io.
// With `is_final`, it reads repeatedly until that accepts the record or `limit` has passed, and
// returns the last record that it has read.
[[nodiscard]] OperationHandle start_read(Engine& engine, std::string name, TimeLimit limit,
                                         Completion<Record> done,
                                         std::function<bool(const Record&)> is_final = {});

// Works like start_read() for a caller that has nothing else to try, so that servers which time out
// do not end it early.
[[nodiscard]] OperationHandle start_patient_read(Engine& engine, std::string name, TimeLimit limit,
                                                 Completion<Record> done);

}  // namespace dexlock
