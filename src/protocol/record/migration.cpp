#include "protocol/record/migration.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/escape.hpp"
#include "protocol/record/key_archive.hpp"
#include "protocol/record/record_fields.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock {
namespace {

// These notes are stored on the servers, so their text never changes.
constexpr std::string_view kArriving = "moving here, from group ";
constexpr std::string_view kLeaving = "moving away, to group ";
constexpr std::string_view kMove = ", move ";
// The ID of a move starts with this text if the new side had no state of its own.
constexpr std::string_view kPlainCopy = "copy-";

std::string arriving_note(const std::string& from) { return std::string(kArriving) + from; }
std::string leaving_note(const Migration& migration) {
  return std::string(kLeaving) + migration.to + std::string(kMove) + migration.id;
}
std::string moved_note(const std::string& to) { return "to group " + to; }

// With the servers as far as there is room for them.
std::string with_servers(std::string note, const Migration& migration) {
  std::string_view servers = migration.to_servers;
  std::string whole = note + ": " + std::string(servers);
  while (escape_text(whole).size() > kNoteBytesMax && !servers.empty()) {
    servers.remove_suffix(1);
    whole = note + ": " + std::string(servers) + "...";
  }
  return servers.empty() ? note : whole;
}

// The ids of groups have one length: none is the beginning of another.
bool is_gate(const Gate& gate, GateState state, std::string_view note) {
  return gate.state == state && gate.note.starts_with(note);
}

// By whatever move; `migration` names its own.
bool is_leaving_somehow(const Record& record, const Migration& migration) {
  Migration any = migration;
  any.id.clear();
  return is_gate(record.gate, GateState::hold, leaving_note(any));
}

bool is_arriving(const Record& record, const Migration& migration) {
  return arrival_id(record, migration) == migration.id;
}

}  // namespace

bool is_leaving(const Record& record, const Migration& migration) {
  return is_gate(record.gate, GateState::hold, leaving_note(migration));
}

bool has_moved(const Record& record, const Migration& migration) {
  return is_gate(record.gate, GateState::moved, moved_note(migration.to));
}

Migration reversed(const Migration& migration) {
  return {.from = migration.to, .to = migration.from, .to_servers = {}, .id = {}};
}

bool is_state_in_transit(const Record& record) {
  return record.gate.state == GateState::moved || is_arriving(record.gate) ||
         (record.is_free() && is_note_of_migration(record.gate.note));
}

bool keeps_own_state(const Migration& migration) { return !migration.id.starts_with(kPlainCopy); }

std::string where_to(const Migration& migration) {
  return with_servers(moved_note(migration.to), migration);
}

std::string without_servers(const std::string& note) { return note.substr(0, note.find(':')); }

bool is_note_of_migration(std::string_view note) {
  return note.starts_with(kArriving) || note.starts_with(kLeaving);
}

MigrationStage migration_stage(std::string_view closed) {
  constexpr std::string_view kOnHold = "on hold: ";
  const std::string_view note = closed.starts_with(kOnHold) ? closed.substr(kOnHold.size()) : "";
  if (is_note_of_migration(note)) {
    return note.starts_with(kLeaving) ? MigrationStage::leaving : MigrationStage::arriving;
  }
  return closed.starts_with("moved") ? MigrationStage::moved : MigrationStage::none;
}

bool is_frozen(std::string_view closed) {
  return closed.starts_with("on hold") && migration_stage(closed) == MigrationStage::none;
}

std::string explained_gate(const std::string& closed) {
  return is_frozen(closed) ? "frozen, " + closed : closed;
}

bool is_arriving(const Gate& gate) { return is_gate(gate, GateState::hold, kArriving); }

std::optional<std::string> arrival_id(const Record& record, const Migration& migration) {
  const std::string note = arriving_note(migration.from) + std::string(kMove);
  if (!is_gate(record.gate, GateState::hold, note)) {
    return std::nullopt;
  }
  return record.gate.note.substr(note.size());
}

Change arrive(const Record& base, const Migration& migration, const OpId& op, WallTime now) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (arrival_id(base, migration)) {
    return Change::write(base);
  }
  const bool comes_back = has_moved(base, reversed(migration));
  if (base.gate.state != GateState::open && !comes_back) {
    return Change::decline(Declined::gate_closed);
  }
  Record next = comes_back ? without_state(base) : base;
  drop_expired_reservations(next, now);
  if (!next.reservations.empty()) {
    return Change::decline(Declined::held);  // They would be replaced by those of the old lock.
  }
  next.gate = Gate{.state = GateState::hold,
                   .note = arriving_note(migration.from) + std::string(kMove) +
                           std::string(has_own_state(next) ? "" : kPlainCopy) + op.text};
  next.op = op;
  return Change::write_if_room(std::move(next));
}

Change leave(const Record& base, const Migration& migration, const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (is_leaving(base, migration) || has_moved(base, migration)) {
    return Change::write(base);
  }
  if (base.gate.state != GateState::open && !is_leaving_somehow(base, migration)) {
    return Change::decline(Declined::gate_closed);
  }
  Record next = base;
  next.gate =
      Gate{.state = GateState::hold, .note = with_servers(leaving_note(migration), migration)};
  next.op = op;
  return Change::write_if_room(std::move(next));
}

Change inherit(const Record& base, const Record& old, bool same_epoch, const Migration& migration,
               const OpId& op, const std::string& archive) {
  if (base.version > kRecordVersion || old.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (!is_arriving(base, migration)) {
    return Change::decline(Declined::gate_closed);
  }
  if (!base.is_free() || !old.is_free()) {
    return Change::decline(Declined::held);
  }
  Record next = base;
  // A lock that has moved was copied before, and the record that it left behind may be outdated.
  if (!has_moved(old, migration)) {
    Record own = keeps_own_state(migration) ? base : without_state(base);
    own.newer = base.newer;  // A deployment may already be waiting on the new side.
    next = with_state_of(own, old);
    if (!archive.empty()) {
      set_key_archive(next, {.id = archive, .done_until = key_archive(next).done_until});
    }
  }
  if (same_epoch) {
    next.count = std::max(base.count, old.count);
  }
  // Another client may have written a newer copy since this one read the old side.
  if (next != base && base.op != migration.target_op) {
    return Change::decline(Declined::held);
  }
  next.op = op;
  return Change::write_if_room(std::move(next));
}

Change moved(const Record& base, const Record& old, const Migration& migration, const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (has_moved(base, migration)) {
    return Change::write(base);
  }
  if (!is_leaving(base, migration)) {
    return Change::decline(Declined::gate_closed);
  }
  if (!base.is_free() || base.count != old.count || !has_same_state(base, old)) {
    return Change::decline(Declined::held);  // the hold was lifted, and is on again
  }
  Record next = base;
  next.gate = Gate{.state = GateState::moved, .note = where_to(migration)};
  next.reservations.clear();
  next.op = op;
  return Change::write_if_room(std::move(next));
}

Change open_arrived(const Record& base, const Migration& migration, const ReleaseSpec& spec) {
  if (base.gate.state != GateState::open && !is_arriving(base, migration)) {
    return Change::decline(base.version > kRecordVersion ? Declined::too_new
                                                         : Declined::gate_closed);
  }
  return lift(base, spec, Lift::arrived);
}

}  // namespace dexlock
