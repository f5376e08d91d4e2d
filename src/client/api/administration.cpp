// The public entry points of the administrative commands. Each loads the configuration, and runs
// its command in client/admin on a real runtime of its own.
#include <chrono>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "base/hidden_passwords.hpp"
#include "base/try.hpp"
#include "client/admin/admin.hpp"
#include "client/admin/archive_admin.hpp"
#include "client/admin/host_examination.hpp"
#include "client/admin/member_change.hpp"
#include "client/admin/move_notice.hpp"
#include "client/api/admin_support.hpp"
#include "client/api/admission.hpp"
#include "client/api/former_group.hpp"
#include "client/api/scheduled_jobs.hpp"
#include "client/backends/keeper_access.hpp"
#include "client/config/personal_address.hpp"
#include "client/config/remembered_servers.hpp"
#include "client/host/warn.hpp"
#include "client/runtime/system_runtime.hpp"
#include "dexlock/database.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

// Returns the list that this user gets without DEXLOCK_CONF and DEXLOCK_SERVERS, if there is one.
std::vector<std::string> usual_list() {
  ConfigPlaces places = standard_config_places();
  places.explicit_dir.reset();
  places.servers.reset();
  places.group.reset();
  const auto config = load_config(places);
  return config && !config->embedded_default ? shown_names(*config) : std::vector<std::string>();
}

// Repairs work with any list, and do not change which group the configuration is bound to.
Result<ClientContext> repair_context(const ConfigPlaces& places = standard_config_places()) {
  TRY_ASSIGN(auto context, ClientContext::load(places));
  context.binding = {};
  warn_of_ignored_configs(context);
  return context;
}

// Commands that read or change many locks must not mistake another group for the usual one.
Result<ClientContext> checked_context(
    std::chrono::milliseconds limit = InspectorOptions().patience) {
  TRY_ASSIGN(auto context, ClientContext::load());
  TRY(check_group_unchanged(context, limit));
  warn_of_ignored_configs(context);
  return context;
}

Result<ClientContext> context_of(const std::optional<std::string>& dir, std::string_view option) {
  if (!dir) {
    return repair_context();
  }
  std::error_code error;
  if (dir->empty() || !std::filesystem::is_directory(*dir, error)) {
    return fail(Errc::bad_config,
                std::string(option) + " " + with_passwords_hidden(*dir) +
                    ": not a directory; specify the directory that contains the lock_servers file");
  }
  return repair_context(
      {.explicit_dir = *dir, .installation_dir = {}, .user_dir = {}, .system_dir = {}});
}

// An existing group opens at any address, but another user may have a group of its own there.
void examine_accounts(const Config& config, const std::function<void(const Diagnosis&)>& tell) {
  const std::string problem =
      personal_address_refusal("other users may hold the same locks", config, config.servers);
  if (!problem.empty() && !config.group) {
    tell({.grade = Grade::fail,
          .check = "identity",
          .text = problem,
          .remedy = "ssh SERVER id -un prints the account that you use now; the group's ID must be "
                    "the same after the change"});
  }
}

struct BothContexts {
  ClientContext from;
  ClientContext to;
};

Result<BothContexts> contexts_of(const MigrationOptions& options) {
  TRY_ASSIGN(auto from, context_of(options.from, "--from"));
  TRY_ASSIGN(auto to, context_of(options.to, "--to"));
  return BothContexts{std::move(from), std::move(to)};
}

}  // namespace

Result<std::unique_ptr<Reconfiguration>> Reconfiguration::prepare(
    const ReconfigurationOptions& options) {
  TRY_ASSIGN(const auto context, repair_context());
  const auto runtime = std::make_shared<SystemRuntime>();
  return prepare_reconfiguration(*runtime, context, options, usual_list(), runtime);
}

Result<ReconfigurationPlan> preview_reconfiguration(const ReconfigurationOptions& options) {
  TRY_ASSIGN(const auto context, repair_context());
  SystemRuntime runtime;
  return preview_reconfiguration(runtime, context, options, usual_list());
}

Result<std::unique_ptr<Pruning>> Pruning::prepare(const PruneOptions& options) {
  return prepare(options, {"*"});
}

Result<std::unique_ptr<Pruning>> Pruning::prepare(const PruneOptions& options,
                                                  const std::vector<std::string>& patterns) {
  TRY_ASSIGN(const auto context, checked_context());
  const auto runtime = std::make_shared<SystemRuntime>();
  return prepare_pruning(*runtime, context, options, patterns, runtime);
}

Result<std::unique_ptr<Pruning>> prepare_done_key_pruning(
    const PruneOptions& options, const std::vector<std::string>& patterns) {
  TRY_ASSIGN(const auto context, checked_context());
  const auto runtime = std::make_shared<SystemRuntime>();
  return prepare_key_pruning(*runtime, context, options, patterns, runtime);
}

Result<RetiredServer> retire_server(const std::string& server) {
  TRY(parse_server_entry(server));
  TRY_ASSIGN(const auto context, repair_context());
  SystemRuntime runtime;
  return retire_server(runtime, context, server);
}

Result<void> declare_restored(std::uint64_t above) {
  TRY_ASSIGN(const auto context, repair_context());
  SystemRuntime runtime;
  return declare_restored(runtime, context, above);
}

Result<Restore> configured_restore_method() {
  TRY_ASSIGN(const auto context, ClientContext::load());
  return context.config.servers.front().capabilities.restore;
}

Result<void> check_database_support() {
  TRY_ASSIGN(const auto context, ClientContext::load());
  return check_failover_settings(context.config);
}

Result<void> change_database(const DatabaseSettings& settings) {
  if (const auto& wait = settings.failover_wait;
      wait && (*wait < std::chrono::seconds(1) || *wait > kDurationMax)) {
    return fail(Errc::bad_argument,
                "the failover wait must be between 1 s and " + duration_text(kDurationMax));
  }
  TRY_ASSIGN(const auto context, ClientContext::load());
  SystemRuntime runtime;
  return change_failover_settings(runtime, context,
                                  {settings.lossless_failover, settings.failover_wait});
}

Result<TableUpgrade> upgrade_database() {
  TRY_ASSIGN(const auto context, ClientContext::load());
  SystemRuntime runtime;
  return upgrade_table(runtime, context);
}

bool can_migrate_all(const MigrationOptions& options) {
  const auto context = context_of(options.from, "--from");
  return context && all_servers(context->config, &Capabilities::closes_to_new_names);
}

Result<ChangeOutcome> migrate_lock(const MigrationOptions& options, Remarks& remarks) {
  Result<ChangeOutcome> outcome;
  migrate_locks(
      options, {options.name}, remarks,
      [&outcome](const std::string&, const Result<ChangeOutcome>& one) { outcome = one; });
  return outcome;
}

void migrate_locks(const MigrationOptions& options, const std::vector<std::string>& names,
                   Remarks& remarks, const MigrationHandler& on_outcome) {
  const auto both = contexts_of(options);
  if (!both) {
    for (const std::string& name : names) {
      on_outcome(name, std::unexpected(both.error()));
    }
    return;
  }
  SystemRuntime runtime;
  migrate_locks(runtime, both->from, both->to, options, names, remarks, on_outcome);
}

Result<std::vector<std::string>> begin_migration(const MigrationOptions& options,
                                                 Remarks& remarks) {
  TRY_ASSIGN(const auto both, contexts_of(options));
  SystemRuntime runtime;
  return begin_published_migration(runtime, both.from, both.to, options, remarks);
}

Result<void> give_up_migration(const std::optional<std::string>& from) {
  TRY_ASSIGN(const auto context, context_of(from, "--from"));
  SystemRuntime runtime;
  // This comes first, so that no client switches once the old servers accept new names.
  if (const auto directory = directory_of_move(context)) {
    if (const auto withdrawn = withdraw_move(runtime, context, context_of(directory, "--to"));
        !withdrawn) {
      warn_once("warning: " + withdrawn.error().text);
    }
  }
  return give_up_migration(runtime, context);
}

Result<std::unique_ptr<Inspector>> Inspector::open(const InspectorOptions& options) {
  return open(options, std::nullopt);
}

Result<std::unique_ptr<Inspector>> Inspector::open(const InspectorOptions& options,
                                                   const std::optional<KeeperUse>& keeper) {
  return JobInspector::open(options, keeper);
}

Result<std::unique_ptr<JobInspector>> JobInspector::open(const InspectorOptions& options,
                                                         const std::optional<KeeperUse>& keeper,
                                                         bool limits_grow) {
  TRY_ASSIGN(const auto context, checked_context(options.patience));
  struct Resources {
    std::optional<KeeperAccess> access;
    SystemRuntime runtime;
  };
  const auto own = std::make_shared<Resources>();
  KeeperAccess* access = keeper ? &own->access.emplace(*keeper) : nullptr;
  return make_inspector(own->runtime, context, options, access, own, limits_grow);
}

void examine(const ExamineOptions& options, const std::function<void(const Diagnosis&)>& tell) {
  const auto config = examine_configuration(options.patience, tell);
  const auto paths = examine_state(options.patience, tell);
  if (config && paths) {
    examine_ignored_configs(tell);
  }
  examine_clock_source(tell);
  examine_platform(tell);
  if (config) {
    examine_backends(*config, tell);
    examine_accounts(*config, tell);
    std::optional<HostMemory> memory;
    if (paths) {
      memory = memory_of_servers(paths->state_dir, *config);
      if (const auto news = memory->news()) {
        tell({.grade = Grade::warn, .check = "group", .text = *news});
      }
      const auto context = ClientContext::load();
      if (const auto same =
              context ? check_group_unchanged(*context, options.patience) : Result<void>();
          !same) {
        tell({.grade = Grade::fail, .check = "identity", .text = same.error().text});
      }
    }
    SystemRuntime runtime;
    examine_servers(runtime, *config, memory, options, tell);
  }
  tell_tolerance(options, tell);
}

}  // namespace dexlock
