// The calls that act for an owner: get-lock, release-lock, init-lock and handover.
#include "dexlock/one_shot.hpp"

#include <utility>

#include "client/api/call_engine.hpp"
#include "client/config/lock_scope.hpp"
#include "client/host/who_text.hpp"
#include "client/ops/owner_operations.hpp"
#include "lock/lock_name.hpp"
#include "store/files/shell_acceptor.hpp"

namespace dexlock {
namespace {

struct OwnerCall {
  ClientContext context;
  OwnedLock lock;
};

// Finds the owner and waits for its turn. Fails with store_busy if another call of this owner takes
// all of `turn_limit`.
Result<OwnerCall> prepare_owner_call(const OneShotOptions& options,
                                     std::chrono::milliseconds turn_limit) {
  const auto name = LockName::parse(options.name);
  if (!name) {
    return std::unexpected(name.error());
  }
  auto context = ClientContext::load();
  if (!context) {
    return std::unexpected(context.error());
  }
  const std::string lock_file = key_file_name(name->text());
  auto owner = find_owner_of(lock_file, context->paths.state_dir, options.owner);
  if (!owner) {
    return std::unexpected(owner.error());
  }
  OwnerState state(context->paths.state(), lock_file, owner->key);
  if (const auto turn = state.take_turn(turn_limit); !turn) {
    return std::unexpected(turn.error());
  }
  state.remove_stale();
  std::string who = who_text(who_here(owner->pid, owner->command));
  return OwnerCall{std::move(*context),
                   {name->text(), std::move(*owner), std::move(who), std::move(state)}};
}

CallEngine engine_for(const OwnerCall& call, const std::optional<KeeperUse>& keeper,
                      Remarks& remarks) {
  return {call.context, call.lock.name, {.keeper = keeper, .remarks = &remarks}};
}

}  // namespace

Result<std::vector<std::string>> check_configuration() {
  auto context = ClientContext::load();
  if (!context) {
    return std::unexpected(context.error());
  }
  return std::move(context->config.warnings);
}

Result<GetOutcome> get_lock(const OneShotOptions& options, Remarks& remarks) {
  auto call = prepare_owner_call(options, get_lock_limit(options));
  if (!call) {
    return std::unexpected(call.error());
  }
  auto outcome =
      engine_for(*call, options.keeper, remarks).run<GetOutcome>([&](Engine& engine, auto done) {
        return start_get_lock(engine, call->lock, options, remarks, std::move(done));
      });
  if (outcome && outcome->held && call->lock.owner.ends_with_call) {
    remarks.warnings.push_back(
        "held by " + call->lock.owner.shown +
        ", which exits after this call, so the lock cannot be renewed or released. " +
        kNameTheOwner);
  }
  return outcome;
}

Result<void> release_lock(const OneShotOptions& options, Remarks& remarks) {
  auto call = prepare_owner_call(options, kShortestCall);
  if (!call) {
    return std::unexpected(call.error());
  }
  return engine_for(*call, options.keeper, remarks).run<void>([&](Engine& engine, auto done) {
    return start_release_lock(engine, call->lock, remarks, std::move(done));
  });
}

Result<ChangeOutcome> hand_over_lock(const OneShotOptions& options,
                                     const std::optional<std::string>& to, Remarks& remarks) {
  if (to && to->find_first_not_of(' ') == std::string::npos) {
    return fail(Errc::bad_argument,
                "--to is empty; name a waiter, or omit --to to hand the lock to the next waiter");
  }
  auto call = prepare_owner_call(options, kHandOverLimit);
  if (!call) {
    return std::unexpected(call.error());
  }
  return engine_for(*call, std::nullopt, remarks)
      .run<ChangeOutcome>([&](Engine& engine, auto done) {
        return start_handover(engine, call->lock, to, std::move(done));
      });
}

Result<void> init_lock(const OneShotOptions& options, Remarks& remarks) {
  auto call = prepare_owner_call(options, kShortestCall);
  if (!call) {
    return std::unexpected(call.error());
  }
  ClientContext& context = call->context;
  remarks.warnings = context.config.warnings;
  if (auto warning = context.fallback.warning()) {
    remarks.warnings.push_back(std::move(*warning));
  }
  if (context.config.embedded_default) {
    remarks.notes.push_back("lock scope: " + lock_scope_text(context.config));
  }
  const auto former = options.new_group ? context.memory.group() : std::nullopt;
  context.begins_anew = options.new_group;
  CallEngine own = engine_for(*call, std::nullopt, remarks);
  const auto formed = own.run<void>([&](Engine& engine, auto done) {
    return start_init_lock(engine, call->lock, remarks, std::move(done));
  });
  if (formed && options.new_group) {
    context.memory.forget_former();
  }
  if (formed && former == own.engine().cluster().group()->id) {
    remarks.warnings.push_back(
        "no new group was formed, because the lock servers still store group " + *former +
        " and all its locks. To start over, first stop every program that uses the locks, then "
        "remove the store directory on every lock server");
  }
  return formed;
}

}  // namespace dexlock
