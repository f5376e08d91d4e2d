// A lock has room for a limited number of holders and reservations. These functions refuse a
// semaphore whose permits could never all be in use, and make sure that any other one fits.
//
// Threads: the event loop's, for a function that takes a Cluster. The others are pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>

#include "client/engine/cluster.hpp"
#include "dexlock/error.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

// Returns the number of holders that every configured server admits.
[[nodiscard]] std::size_t holders_max_of(const Config& config);

// Fails with bad_argument if filling the semaphore with claims like this one takes too many
// holders. The short lease of `reserve` passes, because check_reservation_room() decides for it.
[[nodiscard]] Result<void> check_holder_room(const Cluster& cluster, const Claim& claim,
                                             std::chrono::milliseconds timeout);

// Fails with bad_argument if filling the semaphore takes too many reservations like this one.
[[nodiscard]] Result<void> check_reservation_room(Reservation wanted);

// Shortens the description of a semaphore's holder, so that the holder takes no larger share of the
// record than of the permits.
[[nodiscard]] std::string who_within_share(std::string who, const Claim& claim, const Terms& terms);

}  // namespace dexlock
