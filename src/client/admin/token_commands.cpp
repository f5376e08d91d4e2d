// The commands that keep fencing tokens increasing: raising the epoch of a group on any kind of
// server, and `dex-lock restored` and `dex-lock database` on an external store.
#include <algorithm>
#include <chrono>
#include <optional>
#include <string>

#include "base/try.hpp"
#include "client/admin/admin.hpp"
#include "client/admin/external_store.hpp"
#include "client/admin/member_change.hpp"
#include "client/admin/table_upgrade.hpp"
#include "client/config/named_group.hpp"
#include "protocol/wire/where.hpp"

namespace dexlock {
namespace {

// A store may have to wait until other clients have noticed the new epoch.
constexpr QueryLimits kRaiseLimits{.answer = std::chrono::seconds(60),
                                   .connect = std::chrono::seconds(15)};
// Each call gets this long, or longer once the database has proved to be slow.
constexpr std::chrono::milliseconds kDatabaseCallLimit{10'000};

Errc raise_error_code(const Fault& fault) {
  switch (fault.kind) {
    case FaultKind::denied:
      return Errc::not_permitted;
    case FaultKind::full:
      return Errc::store_full;
    case FaultKind::refused:
      return Errc::bad_config;
    default:
      return Errc::no_quorum;
  }
}

// The store is the only member of its group, so there is nothing to agree on or to copy.
Result<void> request_epoch(BlockingQueries& queries, const std::optional<Where>& where,
                           Epoch least) {
  ExternalStore store(queries);
  Error error{Errc::no_quorum, queries.server(0).shown + ": no answer; run the command again"};
  if (const auto admin = store.admin(); admin && where) {
    const auto raised = admin->raise_epoch(*where, least);
    if (raised) {
      return {};
    }
    error = {raise_error_code(raised.error()), raised.error().text};
  }
  return std::unexpected(store.why_lost().value_or(error));
}

Result<void> raise_store_epoch(Runtime& runtime, const ClientContext& context, Epoch least) {
  BlockingQueries store(runtime, context.config, context.memory, kRaiseLimits);
  store.connect();
  if (const AssemblyProblem* problem = store.assembly().fatal_problem()) {
    return fail(Errc::bad_config, problem->text);
  }
  return request_epoch(store, store.voter(0) ? std::optional(store.place(0)) : std::nullopt, least);
}

// Moves the group to an epoch after its stored one and after that of the token `above`. It does not
// wait for holders that the snapshot lacks, so the operator has to stop them first.
Result<void> raise_restored_epoch(Runtime& runtime, const ClientContext& context,
                                  std::uint64_t above) {
  // This host may have saved a revision that the restored cluster has not reached.
  BlockingQueries store(runtime, context.config, std::nullopt, kRaiseLimits);
  store.connect();
  const auto& group = store.assembly().group();
  if (group) {
    TRY(check_named_group(context.config, group->id));
  }
  if (store.server(0).connected && above == 0) {
    return fail(Errc::bad_config, store.server(0).shown +
                                      ": a restored cluster does not know its latest tokens; pass "
                                      "--above with the highest token that may have been granted");
  }
  const std::uint64_t used =
      std::max((above >> kTokenCountBits) + 1, group ? group->epoch.value : 1);
  if (used >= kEpochMax) {
    return fail(Errc::bad_argument,
                "the tokens cannot be raised that high; check the value of --above");
  }
  return request_epoch(store, Where{}, Epoch{used + 1});
}

Result<void> raise_recreated_group(Runtime& runtime, const ClientContext& context,
                                   std::uint64_t above) {
  if (context.config.embedded_default) {
    return fail(
        Errc::bad_config,
        "the tokens of the default local store cannot be raised; reset your resources instead, "
        "which for guard means removing the file .NAME.dex-lock-token next to the resource");
  }
  if (above == 0) {
    return fail(Errc::bad_config,
                "these lock servers cannot be restored from a backup; recreate the group as "
                "docs/operations.md describes, then pass --above to raise its tokens");
  }
  // A mistyped number must not start thousands of membership changes, which cannot be undone.
  if (constexpr std::uint64_t kMost = make_token(Epoch{32 * kEpochsLeftOut}, 0).value;
      above > kMost) {
    return fail(Errc::bad_argument,
                "--above must be at most " + std::to_string(kMost) +
                    " on these lock servers; give the highest token that has been granted");
  }
  return raise_epoch(runtime, context, Epoch{(above >> kTokenCountBits) + 2});
}

// Runs `change` on a link of its own, which ignores the group that this host remembers. It creates
// a missing table unless `use` forbids that. `check` can refuse the store after the handshake.
Result<void> change_root_key(Runtime& runtime, const Config& config, const ServerLinkUse& use,
                             const std::function<Result<void>(const ServerIdentity&)>& check,
                             const std::function<AdminResult<void>(ExternalAdmin&)>& change) {
  std::optional<ServerIdentity> identity;
  std::optional<Error> lost;
  const auto give_up = [&lost](Error why) { lost = std::move(why); };
  const auto wait = [&](const std::function<bool()>& is_done) {
    if (!runtime.run_until([&] { return lost || is_done(); })) {
      lost = Error{Errc::no_quorum, "the command was interrupted; run it again"};
    }
  };
  const auto link = runtime.make_link(
      config, 0,
      {.on_greeting = [&identity](const LinkGreeting& greeting) { identity = greeting.identity; },
       .on_down = give_up,
       .on_silent = give_up,
       .call_delay = std::make_shared<ReplyDelay>(kDatabaseCallLimit / ReplyDelay::kTolerance)},
      use);
  link->open();
  wait([&identity] { return identity.has_value(); });
  if (lost) {
    return std::unexpected(*lost);
  }
  if (identity->active) {
    TRY(check_named_group(config, *identity->active));
  }
  TRY(check(*identity));
  if (const auto done = change(*link->admin(wait)); !done) {
    const bool is_denied = done.error().kind == FaultKind::denied;
    return std::unexpected(
        lost.value_or(Error{is_denied ? Errc::not_permitted : Errc::no_quorum, done.error().text}));
  }
  return {};
}

// Returns true if the table has a group.
Result<bool> change_table(Runtime& runtime, const ClientContext& context, bool needs_group,
                          const std::function<AdminResult<void>(ExternalAdmin&)>& change) {
  TRY(check_failover_settings(context.config));
  bool has_group = false;
  const auto check = [&](const ServerIdentity& found) -> Result<void> {
    has_group = found.active.has_value();
    if (found.has_lost_root) {
      return fail(Errc::bad_config,
                  "the table has locks, but its root key was lost or replaced; run dex-lock doctor "
                  "for the steps to recover");
    }
    // A mistyped URL must not make the operator think that a declaration has been withdrawn.
    const auto remembered = context.config.expected_group(context.memory.group());
    if (remembered ? remembered != found.active : !found.active && needs_group) {
      return fail(Errc::bad_config,
                  "the table at this URL has no locks, or not the ones that " +
                      (context.config.group ? context.config.group->origin + " names"
                                            : "this host has used") +
                      "; check the URL with dex-lock doctor");
    }
    return {};
  };
  TRY(change_root_key(runtime, context.config, {.must_exist = context.config.group.has_value()},
                      check, change));
  return has_group;
}

}  // namespace

Result<void> declare_restored(Runtime& runtime, const ClientContext& context, std::uint64_t above) {
  const Restore method = context.config.servers.front().capabilities.restore;
  if (method == Restore::raises_epoch) {
    return raise_restored_epoch(runtime, context, above);
  }
  if (method == Restore::unsupported) {
    return raise_recreated_group(runtime, context, above);
  }
  // Half of all epochs remain for later changes.
  constexpr std::uint64_t kAboveMax = make_token(Epoch{kEpochMax / 2}, 0).value;
  if (above > kAboveMax) {
    return fail(Errc::bad_argument, "--above must be at most " + std::to_string(kAboveMax) +
                                        "; give the highest token that has been granted");
  }
  // If the backup is older than the table, the group continues under the ID that hosts remember.
  const std::string group = context.config.expected_group(context.memory.group()).value_or("");
  return change_root_key(
      runtime, context.config, {}, [](const ServerIdentity&) { return Result<void>(); },
      [&](ExternalAdmin& admin) {
        return admin.declare_restored({above}, is_id_text(group) ? group : "");
      });
}

Result<void> check_failover_settings(const Config& config) {
  if (config.servers.front().capabilities.restore != Restore::waits_out_leases) {
    return fail(Errc::bad_config,
                "dex-lock database is only for a PostgreSQL database; for other lock servers, see "
                "docs/operations.md");
  }
  return {};
}

Result<void> change_failover_settings(Runtime& runtime, const ClientContext& context,
                                      const FailoverSettings& settings) {
  TRY(change_table(runtime, context, settings.lossless == false,
                   [&](ExternalAdmin& admin) { return admin.change_settings(settings); }));
  return {};
}

Result<TableUpgrade> upgrade_table(Runtime& runtime, const ClientContext& context) {
  StoreUpgrade done;
  const auto upgrade = [&done](ExternalAdmin& admin) -> AdminResult<void> {
    TRY_ASSIGN(done, admin.upgrade());
    return {};
  };
  TRY_ASSIGN(const bool has_group, change_table(runtime, context, false, upgrade));
  return TableUpgrade{done, !has_group};
}

Result<void> raise_epoch(Runtime& runtime, const ClientContext& context, Epoch least) {
  if (least.value > kEpochMax) {
    return fail(Errc::bad_config,
                "the fencing tokens have reached their highest range and cannot be raised further; "
                "keep the locks on their current servers");
  }
  return all_servers(context.config, &Capabilities::changes_members)
             ? change_to_epoch(runtime, context, least)
             : raise_store_epoch(runtime, context, least);
}

}  // namespace dexlock
