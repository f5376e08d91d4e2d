// The administrative commands, on any runtime. The public functions with the same or similar names
// load the configuration and call these with a SystemRuntime. The simulator calls them directly.
//
// Threads: each call blocks in Runtime::run_until(), so the event loop must not make it. The same
//          applies to the methods of the returned objects, which the runtime must outlive.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/admin/job_inspector.hpp"
#include "client/config/client_context.hpp"
#include "client/engine/runtime.hpp"
#include "dexlock/examination.hpp"
#include "dexlock/inspection.hpp"
#include "dexlock/maintenance.hpp"
#include "dexlock/prune.hpp"
#include "dexlock/reconfigure.hpp"
#include "dexlock/restored.hpp"
#include "dexlock/retire.hpp"

namespace dexlock {

// `usual_list` names the servers that this user gets without DEXLOCK_CONF and DEXLOCK_SERVERS, if
// there are any. The result keeps `resources` alive, which may own the runtime.
[[nodiscard]] Result<std::unique_ptr<Reconfiguration>> prepare_reconfiguration(
    Runtime& runtime, const ClientContext& context, const ReconfigurationOptions& options,
    const std::vector<std::string>& usual_list = {}, std::shared_ptr<void> resources = {});

// Brings the group to a later epoch with the same members, so that its tokens continue above those
// of another group. It may go beyond `least` (member_change.hpp), and does nothing if the group has
// reached `least`. It fails like Reconfiguration::run().
[[nodiscard]] Result<void> raise_epoch(Runtime& runtime, const ClientContext& context, Epoch least);

// The result keeps `resources` alive, which may own the runtime.
[[nodiscard]] Result<std::unique_ptr<Pruning>> prepare_pruning(
    Runtime& runtime, const ClientContext& context, const PruneOptions& options,
    const std::vector<std::string>& patterns = {"*"}, const std::shared_ptr<void>& resources = {});

[[nodiscard]] Result<RetiredServer> retire_server(Runtime& runtime, const ClientContext& context,
                                                  const std::string& server);

[[nodiscard]] Result<void> declare_restored(Runtime& runtime, const ClientContext& context,
                                            std::uint64_t above);

// These implement `dex-lock database`. The first fails if this kind of server has no such settings.
[[nodiscard]] Result<void> check_failover_settings(const Config& config);
[[nodiscard]] Result<void> change_failover_settings(Runtime& runtime, const ClientContext& context,
                                                    const FailoverSettings& settings);

// These ignore the directories that `options` names.
void migrate_locks(Runtime& runtime, const ClientContext& source, const ClientContext& target,
                   const MigrationOptions& options, const std::vector<std::string>& names,
                   Remarks& remarks, const MigrationHandler& on_outcome);
[[nodiscard]] Result<std::vector<std::string>> begin_migration(Runtime& runtime,
                                                               const ClientContext& source,
                                                               const ClientContext& target,
                                                               const MigrationOptions& options,
                                                               Remarks& remarks);
[[nodiscard]] Result<void> give_up_migration(Runtime& runtime, const ClientContext& source);

// The result keeps `resources` alive, which may own the runtime and the keeper.
[[nodiscard]] std::unique_ptr<JobInspector> make_inspector(
    Runtime& runtime, const ClientContext& context, const InspectorOptions& options,
    KeeperAccess* keeper = nullptr, std::shared_ptr<void> resources = {}, bool limits_grow = false);

// Runs the checks of `dex-lock doctor` that concern the servers.
void examine_servers(Runtime& runtime, const Config& config,
                     const std::optional<HostMemory>& memory, const ExamineOptions& options,
                     const std::function<void(const Diagnosis&)>& tell);

}  // namespace dexlock
