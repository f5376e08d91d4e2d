#include "client/ops/gateway_call.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/try.hpp"
#include "client/ops/lock_editor.hpp"
#include "client/ops/owner_operations.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/standby_status.hpp"
#include "protocol/record/key_file_name.hpp"
#include "protocol/record/longer_terms.hpp"
#include "protocol/record/stand_in.hpp"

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
    cluster().servers().set_purpose(purpose());
    cluster().servers().expect_lease(name(), call_.timeout);
    TRY(await([this] { end_step(); }, {}));
    group_ = cluster().group()->id;
    if (!call_.group.empty() && call_.group != group_) {
      return fail(Errc::bad_config,
                  "this gateway uses the locks of group " + group_ +
                      ", but the client expects group " + call_.group +
                      " | configure the same lock servers on all gateways; if the servers were "
                      "reinstalled, run init-lock --new-group on the client");
    }
    switch (call_.kind) {
      case GatewayCall::Kind::acquire:
      case GatewayCall::Kind::restart:
        return acquire();
      case GatewayCall::Kind::renew:
        return with_asked_terms(renew(call_.hold));
      case GatewayCall::Kind::transfer:
        return with_asked_terms(transfer());
      case GatewayCall::Kind::check:
        return check();
      case GatewayCall::Kind::release:
        TRY(release(true));
        break;
    }
    return GatewayReply{.group = group_};
  }

 private:
  ConnectionPurpose purpose() {
    using Kind = GatewayCall::Kind;
    if (call_.kind == Kind::check || call_.kind == Kind::restart || call_.hold.id.empty()) {
      return {};
    }
    return call_.kind == Kind::acquire
               ? StandbyStatus(cluster(), state_of(call_.hold)).purpose()
               : ConnectionPurpose{ConnectionPurpose::Kind::hold, call_.group};
  }

  Result<GatewayReply> check() {
    TRY(await([this] { drive_as_bystander(false).view(); },
              [](const Event& event) { return std::holds_alternative<LockRead>(event); }));
    const Record record = newest_record(driver()->session());
    return GatewayReply{.group = group_, .reason = record.is_free() ? "" : held_text(record)};
  }

  Result<GatewayReply> acquire() {
    RemoteHold hold = call_.hold;
    if (call_.kind == GatewayCall::Kind::restart || !saved_of(hold)) {
      TRY(release(false));
      hold = {.id = call_.new_hold.empty() ? std::string(runtime().new_client_id().text)
                                           : call_.new_hold};
      TRY(state_of(hold).save({.client = hold.client(), .group = group_}));
    }
    OwnedLock lock = owned(hold);
    lock.is_new = call_.kind == GatewayCall::Kind::restart;
    TRY_ASSIGN(auto outcome, try_once(lock, call_.delay));
    const auto is_own = [this](const Holder& rival) {
      return is_abandoned(rival.client, call_.abandoned);
    };
    if (!outcome.held && std::ranges::any_of(lock.rivals, is_own)) {
      TRY(release_by_id({.id = call_.abandoned}));
      TRY_ASSIGN(outcome, try_once(lock, {}));
    }
    GatewayReply reply{.kind = GatewayReply::Kind::busy,
                       .group = group_,
                       .hold = hold.id,
                       .reason = outcome.reason,
                       .is_warning = lock.has_dead_rival};
    if (outcome.held) {
      TRY_ASSIGN(reply, confirmed(hold, saved_of(hold).value_or(Saved{})));
    }
    reply.holder = outcome.holder;
    reply.holder_token = outcome.holder_token;
    reply.heartbeat = outcome.heartbeat;
    reply.departed = outcome.departed;
    return reply;
  }

  Result<GetOutcome> try_once(OwnedLock& lock, std::chrono::milliseconds delay) {
    OneShotOptions options;
    options.name = name();
    options.timeout = call_.timeout;
    options.stop_timeout = call_.stop_timeout;
    options.step = call_.step;
    options.delay = delay;
    options.patience = time_left();
    lock.has_dead_rival = false;
    return handle_.run<GetOutcome>([&](Engine& on, auto done) {
      return start_get_lock(on, lock, options, remarks_, std::move(done));
    });
  }

  Result<GatewayReply> renew(const RemoteHold& hold) {
    const auto saved = saved_of(hold);
    if (!saved || saved->token != call_.token) {
      return fail(Errc::outcome_unknown, "this gateway no longer has the state of the hold");
    }
    const OwnerState state = state_of(hold);
    const auto begin = [&] { resume(*saved, state).renew(); };
    // After a reset or on a silent connection, a second heartbeat spares the client a transfer.
    const auto ended = await(begin, [this, has_repeated = false](const Event& event) mutable {
      if (std::holds_alternative<NoQuorum>(event) && !std::exchange(has_repeated, true)) {
        driver()->renew();
      }
      return std::holds_alternative<Renewed>(event) || std::holds_alternative<Lost>(event);
    });
    const Saved renewed = ended ? driver()->session().saved() : Saved{};
    end_driving();
    TRY(ended);
    return confirmed(hold, renewed);
  }

  // This call has already confirmed the hold, so a failure here only leaves it with its old times.
  Result<GatewayReply> with_asked_terms(Result<GatewayReply> kept) {
    if (!kept || kept->kind != GatewayReply::Kind::held ||
        is_as_long(terms_in_force(confirmed_), asked_terms())) {
      return kept;
    }
    const auto longer = lengthen();
    if (longer) {
      return confirmed(call_.hold, *longer);
    }
    if (longer.error().code == Errc::lease_lost) {
      return GatewayReply{
          .kind = GatewayReply::Kind::lost, .group = group_, .reason = longer.error().text};
    }
    kept->kind = GatewayReply::Kind::unraised;
    kept->reason = not_lengthened_text(confirmed_, asked_terms(), longer.error().text);
    return kept;
  }

  Result<Saved> lengthen() {
    const Terms longer = longer_terms(terms_in_force(confirmed_), asked_terms());
    TRY(check_max_timeout(cluster().config(), longer.lease + longer.stop));
    const OwnerState state = state_of(call_.hold);
    std::optional<Result<Saved>> result;
    const auto ends = [&](const Event& event) {
      if (std::holds_alternative<Stored>(event)) {  // A heartbeat follows.
        result = driver()->session().saved();
        return false;
      }
      if (std::holds_alternative<NotStored>(event)) {
        result = fail(Errc::bad_config, kNoRoomForTerms);
      } else if (const auto* lost = std::get_if<Lost>(&event)) {
        result = fail(Errc::lease_lost, lost->why);
      }
      return result.has_value();
    };
    const auto ended = await([&] { resume(confirmed_, state).lengthen(); }, ends);
    end_driving();
    return result ? *result : std::unexpected(ended.error());
  }

  [[nodiscard]] Terms asked_terms() const {
    return {.lease = call_.timeout, .stop = call_.stop_timeout};
  }

  LockDriver& resume(const Saved& saved, const OwnerState& state) {
    LockDriver& started =
        drive({.client = saved.client}, asked_terms(), call_.step, call_.who, state);
    started.resume(saved);
    return started;
  }

  // If the shell client crashes, the next one that uses this gateway continues the observation.
  void end_driving() {
    if (driver() != nullptr) {
      driver()->observe_own_hold();
      remember_seen();
    }
    drop_driver();
  }

  // After a database failover, only the gateway that has the state of a hold can resume it.
  Result<void> resume_suspended_hold() {
    constexpr std::uint32_t kGenerationsSearched = 1000;  // Each failed call uses up one.
    for (RemoteHold earlier = call_.hold;
         earlier.generation > 0 &&
         call_.hold.generation - earlier.generation < kGenerationsSearched;) {
      --earlier.generation;
      if (const auto saved = saved_of(earlier); saved && saved->token == call_.token) {
        TRY(renew(earlier));
        return {};
      }
    }
    return fail(Errc::no_quorum,
                "the database has had a failover, and only the gateway that last renewed the lock "
                "can resume it");
  }

  Result<GatewayReply> transfer(bool may_resume = true) {
    TRY_ASSIGN(const auto outcome,
               amend({.change = [this](const Record& base, const ReleaseSpec& spec) {
                 return transfer_hold(base, call_.hold, call_.token, spec);
               }}));
    if (const auto* declined = std::get_if<NotAmended>(&outcome)) {
      const Holder* listed = declined->record.find(call_.token);
      if (may_resume && listed != nullptr && is_stand_in(*listed)) {
        TRY(resume_suspended_hold());
        return transfer(false);
      }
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

  // An acquisition need not be thorough, because it sees whether an abandoned hold is in its way.
  Result<void> release(bool is_thorough) {
    if (call_.hold.id.empty()) {
      return {};
    }
    OwnedLock lock = owned(call_.hold);
    const bool has_state = call_.hold.generation == 0 && saved_of(call_.hold);
    if (has_state) {  // This also leaves the queue.
      TRY(handle_.run<void>([&](Engine& on, auto done) {
        return start_release_lock(on, lock, remarks_, std::move(done));
      }));
    }
    if (!has_state || (is_thorough && !call_.abandoned.empty())) {
      TRY(release_by_id(call_.hold));
    }
    lock.state.remove();
    return {};
  }

  // The lock stays closed to fast requests if one of an abandoned hold may still be on its way.
  Result<void> release_by_id(const RemoteHold& hold) {
    const auto change = [this, hold](const Record& base, const ReleaseSpec& spec) {
      return release_hold(base, hold, spec, call_.abandoned);
    };
    TRY_ASSIGN(const auto outcome, amend({.change = change, .opens = call_.abandoned.empty()}));
    if (const auto* declined = std::get_if<NotAmended>(&outcome)) {
      return fail(Errc::bad_config, why_not(*declined));
    }
    return {};
  }

  [[nodiscard]] Result<GatewayReply> confirmed(const RemoteHold& hold, const Saved& saved) {
    if (saved.token.value == 0 || saved.start.boot < began_.boot) {
      return fail(Errc::outcome_unknown, "the lock servers did not confirm the lease");
    }
    confirmed_ = saved;
    return GatewayReply{.kind = GatewayReply::Kind::held,
                        .group = group_,
                        .hold = hold.id,
                        .token = saved.token,
                        .lease = std::chrono::floor<std::chrono::milliseconds>(saved.lease),
                        .holder = call_.who,
                        .holder_token = saved.token.value,
                        .heartbeat = saved.beat,
                        .stop_timeout = terms_in_force(saved).stop};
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
    end_driving();
    TRY(ended);
    return outcome;
  }

  // Runs one step, until `ends` returns true for an event. If the servers time out, the step ends
  // late enough for the client to extend its limit, but early enough to report the cause.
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
                .ends_if_hopeless = true,
                .awaits_slow_servers = time_left() - call_.limit / 8},
               [this, done](bool ended) {
                 done(ended && !error() ? Result<void>() : std::unexpected(failure()));
               });
      if (should_hurry()) {
        hurry_within(time_left());
      }
    });
  }

  // A holder's lease is running out. A transfer hurries only until it has found the group, because
  // replacing a connection would discard the reply to a slow write. The same goes for the write of
  // longer times, which follows a confirmation.
  [[nodiscard]] bool should_hurry() const {
    return (call_.kind == GatewayCall::Kind::renew && confirmed_.token.value == 0) ||
           (call_.kind == GatewayCall::Kind::transfer && group_.empty());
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
  Saved confirmed_;  // This is the state of the hold that the reply reports.
};

}  // namespace

Result<GatewayReply> run_gateway_call(EngineHandle& engine, const GatewayCall& call,
                                      Remarks& remarks) {
  return GatewayOperation(engine, call, remarks).run();
}

}  // namespace dexlock
