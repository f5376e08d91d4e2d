#include "client/ops/gateway_call.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/try.hpp"
#include "client/ops/lock_editor.hpp"
#include "client/ops/owner_operations.hpp"
#include "protocol/record/key_file_name.hpp"

namespace dexlock {
namespace {

class GatewayOperation final : public LockOperation {
 public:
  GatewayOperation(EngineHandle& handle, const GatewayCall& call, Remarks& remarks)
      : LockOperation(handle.engine(), call.name),
        handle_(handle),
        call_(call),
        remarks_(remarks),
        began_(now()) {}

  Result<GatewayReply> run() {
    cluster().expect_lease(call_.timeout);
    TRY(await([this] { end_step(); }, {}));
    group_ = cluster().group()->id;
    if (!call_.group.empty() && call_.group != group_) {
      return fail(Errc::bad_config,
                  "this gateway uses the locks of group " + group_ +
                      ", but the client has used group " + call_.group +
                      " | configure the same lock servers on all gateways; if the servers were "
                      "reinstalled, run init-lock --new-group on the client");
    }
    switch (call_.kind) {
      case GatewayCall::Kind::acquire:
      case GatewayCall::Kind::restart:
        return acquire();
      case GatewayCall::Kind::renew:
        return renew();
      case GatewayCall::Kind::transfer:
        return transfer();
      case GatewayCall::Kind::release:
        TRY(release());
        break;
      case GatewayCall::Kind::check:
        TRY(await([this] { drive_as_bystander(false).view(); },
                  [](const Event& event) { return std::holds_alternative<Viewed>(event); }));
        break;
    }
    return GatewayReply{.group = group_};
  }

 private:
  Result<GatewayReply> acquire() {
    RemoteHold hold = call_.hold;
    if (call_.kind == GatewayCall::Kind::restart || !saved_of(hold)) {
      TRY(release());
      hold = {.id = runtime().new_client_id().text};
      TRY(state_of(hold).save({.client = hold.client(), .group = group_}));
    }
    OneShotOptions options;
    options.name = name();
    options.timeout = call_.timeout;
    options.stop_timeout = call_.stop_timeout;
    options.step = call_.step;
    options.patience = time_left();
    OwnedLock lock = owned(hold);
    TRY_ASSIGN(const auto outcome, handle_.run<GetOutcome>([&](Engine& on, auto done) {
      return start_get_lock(on, lock, options, remarks_, std::move(done));
    }));
    if (outcome.held) {
      return confirmed(hold, saved_of(hold).value_or(Saved{}));
    }
    return GatewayReply{.kind = GatewayReply::Kind::busy,
                        .group = group_,
                        .hold = hold.id,
                        .reason = outcome.reason};
  }

  Result<GatewayReply> renew() {
    const auto saved = saved_of(call_.hold);
    if (!saved || saved->token != call_.token) {
      return fail(Errc::outcome_unknown, "this gateway no longer has the state of the hold");
    }
    const OwnerState state = state_of(call_.hold);
    const auto begin = [&] {
      LockDriver& started =
          drive({.client = saved->client}, {.lease = call_.timeout}, call_.step, call_.who, state);
      started.resume(*saved);
      started.renew();
    };
    const auto ended = await(begin, [](const Event& event) {
      return std::holds_alternative<Renewed>(event) || std::holds_alternative<Lost>(event);
    });
    const Saved renewed = ended ? driver()->session().saved() : Saved{};
    drop_driver();
    TRY(ended);
    return confirmed(call_.hold, renewed);
  }

  Result<GatewayReply> transfer() {
    TRY_ASSIGN(const auto outcome,
               amend({.change = [this](const Record& base, const ReleaseSpec& spec) {
                 return transfer_hold(base, call_.hold, call_.token, spec);
               }}));
    if (const auto* declined = std::get_if<NotAmended>(&outcome)) {
      return GatewayReply{.kind = GatewayReply::Kind::lost,
                          .group = group_,
                          .reason = declined->declined == Declined::not_held
                                        ? "the lock was taken away"
                                        : why_not(*declined)};
    }
    const auto& amended = std::get<Amended>(outcome);
    const Holder& holder = *amended.record.find(call_.hold.client());
    const Saved saved{.client = holder.client,
                      .group = group_,
                      .token = holder.token,
                      .granted_at = amended.ballot,
                      .record = amended.record,
                      .start = began_,
                      .lease = holder.terms.lease,
                      .maybe_listed = true};
    TRY(state_of(call_.hold).save(saved));
    return confirmed(call_.hold, saved);
  }

  Result<void> release() {
    if (call_.hold.id.empty()) {
      return {};
    }
    OwnedLock lock = owned(call_.hold);
    if (call_.hold.generation == 0 && saved_of(call_.hold)) {  // This also leaves the queue.
      TRY(handle_.run<void>([&](Engine& on, auto done) {
        return start_release_lock(on, lock, remarks_, std::move(done));
      }));
    } else {
      const auto change = [this](const Record& base, const ReleaseSpec& spec) {
        return release_hold(base, call_.hold, spec);
      };
      TRY_ASSIGN(const auto outcome, amend({.change = change, .opens = true}));
      if (const auto* declined = std::get_if<NotAmended>(&outcome)) {
        return fail(Errc::bad_config, why_not(*declined));
      }
    }
    lock.state.remove();
    return {};
  }

  [[nodiscard]] Result<GatewayReply> confirmed(const RemoteHold& hold, const Saved& saved) const {
    if (saved.token.value == 0 || saved.start.boot < began_.boot) {
      return fail(Errc::outcome_unknown, "the lock servers did not confirm the lease");
    }
    return GatewayReply{.kind = GatewayReply::Kind::held,
                        .group = group_,
                        .hold = hold.id,
                        .token = saved.token,
                        .lease = std::chrono::floor<std::chrono::milliseconds>(saved.lease)};
  }

  Result<AmendOutcome> amend(const Alter& alter) {
    AmendOutcome outcome;
    const auto ended = await([&] { drive_as_bystander().amend(alter); },
                             [&](const Event& event) {
                               if (const auto* amended = std::get_if<Amended>(&event)) {
                                 outcome = *amended;
                               } else if (const auto* declined = std::get_if<NotAmended>(&event)) {
                                 outcome = *declined;
                               } else {
                                 return false;
                               }
                               return true;
                             });
    drop_driver();
    TRY(ended);
    return outcome;
  }

  // Runs one step, until `ends` returns true for an event.
  Result<void> await(std::function<void()> begin, const std::function<bool(const Event&)>& ends) {
    const auto on_event = [&](const Event& event) {
      if (std::holds_alternative<AlarmRaised>(event)) {
        fail_step(cloned_client_error());
      } else if (ends(event)) {
        end_step();
      }
    };
    return handle_.result_of<void>([&](auto done) {
      run_step({.limit = time_left(),
                .begin = std::move(begin),
                .on_event = on_event,
                .ends_if_hopeless = true},
               [this, done](bool ended) {
                 done(ended && !error() ? Result<void>() : std::unexpected(failure()));
               });
    });
  }

  [[nodiscard]] std::chrono::milliseconds time_left() const {
    const auto used = std::chrono::floor<std::chrono::milliseconds>(now().boot - began_.boot);
    return std::max(call_.limit - used, std::chrono::milliseconds(1));
  }

  // Calls need not take turns: a shell client stops relying on a generation as soon as one of its
  // calls goes unanswered.
  [[nodiscard]] OwnerState state_of(const RemoteHold& hold) const {
    return {engine().context().paths.state(), key_file_name(name()),
            kGatewayOwner + std::string(hold.client().text)};
  }

  [[nodiscard]] std::optional<Saved> saved_of(const RemoteHold& hold) const {
    const auto saved = state_of(hold).load();
    return saved && saved->client == hold.client() && saved->group == group_ ? saved : std::nullopt;
  }

  [[nodiscard]] OwnedLock owned(const RemoteHold& hold) const {
    return {.name = name(), .owner = {}, .who = call_.who, .state = state_of(hold)};
  }

  EngineHandle& handle_;
  const GatewayCall& call_;
  Remarks& remarks_;
  const Instant began_;
  std::string group_;
};

}  // namespace

Result<GatewayReply> run_gateway_call(EngineHandle& engine, const GatewayCall& call,
                                      Remarks& remarks) {
  return GatewayOperation(engine, call, remarks).run();
}

}  // namespace dexlock
