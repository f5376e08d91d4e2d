// The texts of a record's last run and its reservations. Versions 0.1 and 0.2 preserve both as
// fields from a later version. docs/internals/record.md describes them.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <string>

#include "protocol/record/record.hpp"

namespace dexlock {

// A renewal is stored at the end of the reservation's description, which must leave room for it.
inline constexpr std::size_t kRenewedWhoBytesMax = kWhoBytesMax - 48;
inline constexpr std::size_t kRenewalMarkDigits = 12;

// Returns the gate for the field `g=`. A reserved lock shows a gate that older versions wait for,
// and that their `unfreeze` refuses to lift. Its real gate is stored with the reservations.
[[nodiscard]] const Gate& gate_as_written(const Record& record);

void append_extensions(std::string& out, const Record& record);
// Moves the extensions and the extra fields out of the later fields of a record that has just been
// parsed. An extension that cannot be read stays there.
void read_extensions(Record& record);

// Removes reservations that `unfreeze --force` of an older version has left without effect.
void drop_cancelled_reservations(Record& record);

// Returns true if the record can still take a holder, whatever its description.
[[nodiscard]] bool has_room_for_grant(const Record& record);

}  // namespace dexlock
