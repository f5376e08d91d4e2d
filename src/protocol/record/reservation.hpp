// The rules of reservations. A reservation keeps clients without its key from being granted the
// lock. It never grants anything, so a wrong clock can end it early but cannot add a holder.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/record/change.hpp"

namespace dexlock {

// Returns the reservation of `key`, or null if there is none or it has expired.
[[nodiscard]] const Reservation* find_reservation(const Record& record, std::string_view key,
                                                  WallTime now);

// Returns true if reservations under other keys leave no room for `claim`. The permits that a key
// holds count against its reservation first.
[[nodiscard]] bool is_reserved_against(const Record& record, const Claim& claim,
                                       std::string_view key, WallTime now);
// Returns true if that would still be so without any holder.
[[nodiscard]] bool is_kept_out(const Record& record, const Claim& claim, std::string_view key,
                               WallTime now);

// Returns the waiters that no reservation keeps out. The others must not hold up the queue.
[[nodiscard]] std::vector<Ticket> admissible(const Record& record, std::vector<Ticket> waiting,
                                             WallTime now);

void drop_expired_reservations(Record& record, WallTime now);

// Marks `holder` as using the permits that are reserved under `key`.
void mark_with_key(Holder& holder, std::string_view key);

// Adds `wanted`, which requires that `token` holds the lock with the same claim, or extends the
// reservation that has its key and claim. A reservation is never shortened, and keeps its note
// unless `wanted` has one. Declines with not_held, no_room, too_new, held if the key has another
// claim, or gate_closed if the lock is being migrated.
[[nodiscard]] Change reserve(const Record& base, Reservation wanted,
                             std::optional<FencingToken> token, const ReleaseSpec& spec);

// Ends the reservations of `keys`, and hands over as release() does. A freeze stays.
[[nodiscard]] Change unreserve(const Record& base, const std::vector<std::string>& keys,
                               const ReleaseSpec& spec);

}  // namespace dexlock
