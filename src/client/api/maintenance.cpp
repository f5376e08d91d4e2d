// break, hold and lift: the calls of somebody who has no part in the lock.
#include "dexlock/maintenance.hpp"

#include <utility>

#include "base/try.hpp"
#include "client/api/admission.hpp"
#include "client/api/call_engine.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/stored_value.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/annotations.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/record_fields.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock {
namespace {

ChangeOutcome declined_outcome(const NotAmended& declined, const std::string& remedy = "") {
  return {.reason = why_not(declined) + remedy, .holders = shown_holders(declined.record)};
}

}  // namespace

Result<std::vector<LockHolder>> lock_holders(const std::string& name, Remarks& remarks) {
  TRY_ASSIGN(auto call, CallEngine::open(name, {.remarks = &remarks}));
  return call.run<std::vector<LockHolder>>([&](Engine& engine, auto done) {
    auto editor = std::make_unique<LockEditor>(engine, name);
    editor->view(std::move(done));
    return editor;
  });
}

// A token that was broken just now, by this call or another, counts as done. So does one that is
// gone after this call has sent its change: which of the two ended it nobody can tell.
Result<ChangeOutcome> break_lock(const std::string& name, std::uint64_t token, Remarks& remarks) {
  TRY_ASSIGN(auto call, CallEngine::open(name, {.remarks = &remarks}));
  TRY_ASSIGN(const auto outcome, call.amend(BreakHolder{FencingToken{token}}));
  const auto* declined = std::get_if<NotAmended>(&outcome);
  if (declined != nullptr && declined->declined != Declined::not_held) {
    return declined_outcome(*declined);
  }
  const auto* amended = std::get_if<Amended>(&outcome);
  Record record = amended != nullptr ? amended->record : declined->record;
  const WallTime now = wall_time();
  drop_expired_reservations(record, now);
  const auto last = latest_departure(record);
  const bool was_broken =
      last && last->token == FencingToken{token} && last->how == EndKind::broken;
  ChangeOutcome shown{.done = (amended != nullptr && amended->sent) || was_broken,
                      .holders = shown_holders(record),
                      .reservations = reservations_of(name, record, now)};
  if (!shown.done) {
    shown.reason = "the lock is not held with token " + std::to_string(token) + "; it is " +
                   (record.is_free() && record.reservations.empty() ? "free" : held_text(record));
  }
  return shown;
}

Result<ChangeOutcome> hold_lock(const HoldOptions& options, Remarks& remarks) {
  TRY(check_line("the note", options.note));
  if (is_note_of_migration(options.note)) {
    return fail(Errc::bad_argument,
                "the note must not start with \"moving here\" or \"moving away\", because these "
                "phrases are reserved for dex-lock migrate");
  }
  TRY(check_ignored_configs());
  TRY_ASSIGN(auto call, CallEngine::open(options.name, {.remarks = &remarks}));
  TRY_ASSIGN(const auto outcome, call.amend(PutOnHold{options.note}));
  if (const auto* declined = std::get_if<NotAmended>(&outcome)) {
    return declined_outcome(*declined);
  }
  const Record& record = std::get<Amended>(outcome).record;
  if (options.wait && !record.is_free()) {
    return call.run<ChangeOutcome>([&](Engine& engine, auto done) {
      return start_drain(engine, options.name, *options.wait, options.on_wait, std::move(done));
    });
  }
  return ChangeOutcome{.done = true,
                       .reason = has_own_state(record) ? "" : "has never been used, or was pruned",
                       .holders = shown_holders(record)};
}

Result<ChangeOutcome> lift_hold(const std::string& name, Remarks& remarks, bool by_force) {
  TRY_ASSIGN(auto call, CallEngine::open(name, {.remarks = &remarks}));
  TRY_ASSIGN(const auto outcome, call.amend(LiftHold{by_force ? Lift::arrived : Lift::by_hand}));
  if (const auto* declined = std::get_if<NotAmended>(&outcome)) {
    const std::string remedy =
        is_arriving(declined->record.gate)
            ? "; run dex-lock migrate to finish the move. To cancel it instead, unfreeze the lock "
              "on the old lock servers. Only if that succeeds, unfreeze it here with --force"
            : "";
    return declined_outcome(*declined, remedy);
  }
  const Record& record = std::get<Amended>(outcome).record;
  return ChangeOutcome{.done = true,
                       .holders = shown_holders(record),
                       .reservations = reservations_of(name, record, wall_time())};
}

}  // namespace dexlock
