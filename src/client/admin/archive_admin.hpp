// What `migrate` and `prune` do with the records of finished keys.
//
// Threads: each call blocks in Runtime::run_until(), so the event loop must not make it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/admin/migration_side.hpp"
#include "dexlock/prune.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {

// Copies every finished key that the lock's new record will not list into a new archive on the new
// servers. `old` and `arrived` are the two frozen records. Returns the ID for inherit(), which is
// empty if there was nothing to copy.
[[nodiscard]] Result<std::string> carry_archived_keys(MigrationSide& from, MigrationSide& to,
                                                      const std::string& lock, const Record& old,
                                                      const Record& arrived,
                                                      const Migration& migration);

// Plans to remove the records of the keys that were archived at least `options.idle` ago, for the
// locks that match a pattern. It removes no lock. The plan and the result count keys.
[[nodiscard]] Result<std::unique_ptr<Pruning>> prepare_key_pruning(
    Runtime& runtime, const ClientContext& context, const PruneOptions& options,
    const std::vector<std::string>& patterns, const std::shared_ptr<void>& resources = {});

}  // namespace dexlock
