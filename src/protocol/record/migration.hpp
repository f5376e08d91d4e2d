// Moves a lock from one group of lock servers to another: pure functions from record to record.
//
// The new side arrives (on hold), the old one leaves (on hold, until nobody holds it), the new one
// inherits what the old one was, the old one has moved (for good), the new one is opened. Each step
// recognises its own effect and declines whatever another one has done meanwhile, so all of it may
// be done again, by anybody, from whatever a crash has left; and two that move a lock in opposite
// directions do not get past each other's hold.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/record/change.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

// The two groups, by their ids, and where the new one is, for people.
struct Migration {
  std::string from;
  std::string to;
  std::string to_servers;
  std::string id;    // of arrival_id(), once it is known
  OpId target_op{};  // This wrote the new side's record, as read before the old side was read.
};

// Returns true if `record`, of the old side, is frozen for the move with this ID.
[[nodiscard]] bool is_leaving(const Record& record, const Migration& migration);

// True if `record`, of the old side, is at the new one for good.
[[nodiscard]] bool has_moved(const Record& record, const Migration& migration);

// Returns the same move in the opposite direction.
[[nodiscard]] Migration reversed(const Migration& migration);

// Returns true if a move may already have copied this record's state, or is going to replace it.
[[nodiscard]] bool is_state_in_transit(const Record& record);

// Returns true if the new side had a state of its own when this move began.
[[nodiscard]] bool keeps_own_state(const Migration& migration);

// Of `servers` old ones, `closed` take part in nothing about a lock that they had never heard of
// when they were closed, and `known` of these had heard of this one. False: nobody can be granted
// it there, nor has been.
[[nodiscard]] constexpr bool may_be_had(std::size_t known, std::size_t closed,
                                        std::size_t servers) {
  return closed < majority(servers) || known + (servers - closed) >= majority(servers);
}

// For people: "to group ...", and its servers as far as there is room for them.
[[nodiscard]] std::string where_to(const Migration& migration);

// Returns the "to group ID" of such a note.
[[nodiscard]] std::string without_servers(const std::string& note);

// What an operator's own hold must not be called.
[[nodiscard]] bool is_note_of_migration(std::string_view note);

enum class MigrationStage { none, leaving, moved, arriving };

// The public API describes a gate only as the text LockStatus::closed, which these functions read.
[[nodiscard]] MigrationStage migration_stage(std::string_view closed);
// Returns true if an operator has closed the gate, and not a migration.
[[nodiscard]] bool is_frozen(std::string_view closed);
// Adds the word "frozen" if it applies. JSON keeps the plain text, because scripts read it.
[[nodiscard]] std::string explained_gate(const std::string& closed);

// On hold for some migration to here.
[[nodiscard]] bool is_arriving(const Gate& gate);

// If `record`, of the new side, is on hold for such a move: its id.
[[nodiscard]] std::optional<std::string> arrival_id(const Record& record,
                                                    const Migration& migration);

// 1. Freezes the new side, by `op` unless it is frozen for such a move already: see arrival_id(). A
// lock that had moved to the old side may come back, and its outdated state is then discarded.
// Like all steps, this declines with
// gate_closed if another client has closed the gate. It declines with held if the new side has
// reservations that have not expired by `now`.
[[nodiscard]] Change arrive(const Record& base, const Migration& migration, const OpId& op,
                            WallTime now = {});

// 2. The old side is on hold. One that has moved already stays so.
[[nodiscard]] Change leave(const Record& base, const Migration& migration, const OpId& op);

// 3. Copies the state of `old` (record_fields.hpp), which is frozen or moved and has no holder, and
// continues above its tokens. Declines with held if either side has a holder, or if the copy would
// change a record that has been written since `target_op`.
// Requires: the epoch of the new side is not below that of the old one; `same_epoch`: nor above.
// `archive`, if it is not empty, has all finished keys of both sides that the copy does not list.
[[nodiscard]] Change inherit(const Record& base, const Record& old, bool same_epoch,
                             const Migration& migration, const OpId& op,
                             const std::string& archive = {});

// 4. The old side has moved, if it is still as it was inherited: `old`. Declines: held.
[[nodiscard]] Change moved(const Record& base, const Record& old, const Migration& migration,
                           const OpId& op);

// 5. The new side is open, to those who wait first. `spec`: as for lift().
[[nodiscard]] Change open_arrived(const Record& base, const Migration& migration,
                                  const ReleaseSpec& spec);

}  // namespace dexlock
