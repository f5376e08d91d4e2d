// Reads and changes the records of finished keys. See protocol/record/key_archive.hpp.
//
// Threads: the event loop's, except for the functions that take an EngineHandle, which block.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/engine/engine_handle.hpp"
#include "client/ops/forgotten_jobs.hpp"
#include "client/ops/time_limit.hpp"
#include "protocol/record/key_archive.hpp"

namespace dexlock {

// Returns true if the archive `id` of `lock` has `key` as finished.
[[nodiscard]] OperationHandle start_archive_lookup(Engine& engine, const std::string& lock,
                                                   const std::string& id, const std::string& key,
                                                   TimeLimit limit, Completion<bool> done);

struct RecordWrite {
  std::string name;
  std::function<Change(const Record&, const ReleaseSpec&)> change;
};

[[nodiscard]] RecordWrite archived_key_write(std::string name, const ArchivedKey& key);

// Makes the writes, a few at a time, and fails if one of them fails or is declined. Unlike a
// LockEditor, it leaves no file for each name on this host.
[[nodiscard]] OperationHandle start_record_writes(Engine& engine, std::vector<RecordWrite> writes,
                                                  Completion<void> done);
[[nodiscard]] Result<void> write_records(EngineHandle& handle, std::vector<RecordWrite> writes);

// Lets the job `key` run again. An empty key resets all jobs, and removes the schedule.
[[nodiscard]] Result<ForgottenJobs> reset_finished_keys(EngineHandle& handle,
                                                        const std::string& lock,
                                                        const std::string& key);

}  // namespace dexlock
