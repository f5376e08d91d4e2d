// The calls that administrative commands need besides the public API. Most report what a command
// would do, so that the program neither recommends it nor asks for confirmation in vain.
//
// Threads: any. These calls read the configuration. Only the last two contact servers.
#pragma once

#include "client/admin/table_upgrade.hpp"
#include "client/backends/capabilities.hpp"
#include "dexlock/error.hpp"
#include "dexlock/reconfigure.hpp"

namespace dexlock {

struct MigrationOptions;

// Fails as change_database() would if the lock server is not PostgreSQL.
[[nodiscard]] Result<void> check_database_support();
// Returns what declare_restored() does on the configured lock servers.
[[nodiscard]] Result<Restore> configured_restore_method();
// Returns true if the old servers of this migration support `migrate --all`.
[[nodiscard]] bool can_migrate_all(const MigrationOptions& options);
// Returns the plan for `reconfigure --dry-run`. It leaves an interrupted change unfinished.
[[nodiscard]] Result<ReconfigurationPlan> preview_reconfiguration(
    const ReconfigurationOptions& options);
// Implements `dex-lock database --upgrade`.
[[nodiscard]] Result<TableUpgrade> upgrade_database();

}  // namespace dexlock
