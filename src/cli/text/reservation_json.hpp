// Reservations as JSON. docs/reference/json.md describes the fields.
//
// Threads: pure functions.
#pragma once

#include <string>

#include "dexlock/reservation.hpp"

namespace dexlock {

[[nodiscard]] std::string json_of(const LockReservation& reservation);
// Returns the output of `reserve --json`.
[[nodiscard]] std::string reserved_lock_json(const LockReservation& reservation);

}  // namespace dexlock
