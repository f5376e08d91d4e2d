// Reads the record of one lock without changing it.
#pragma once

#include <chrono>
#include <string>

#include "client/engine/async_operation.hpp"
#include "client/engine/engine.hpp"
#include "lock/record.hpp"

namespace dexlock {

// Returns the newest record that a majority has. A lock that has never been used is free.
// Errors: no_quorum, bad_config, not_permitted, io.
[[nodiscard]] OperationHandle start_read(Engine& engine, std::string name,
                                         std::chrono::milliseconds limit, Completion<Record> done);

// Reads the record repeatedly until `is_final` accepts it or `limit` has passed. Returns the last
// record that was read, or `latest` if there was none.
[[nodiscard]] OperationHandle start_polling(Engine& engine, std::string name, Record latest,
                                            std::function<bool(const Record&)> is_final,
                                            std::chrono::milliseconds limit,
                                            Completion<Record> done);

}  // namespace dexlock
