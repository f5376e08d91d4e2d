// The rules of reservations. A reservation keeps clients without its key from being granted the
// lock. It never grants anything, so a wrong clock can end a fixed one early but cannot add a
// holder. A renewed one never counts as expired here. See protocol/lease/reservation_watch.hpp.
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

// The client ID of a `reserve` contains this text. Other IDs are hexadecimal.
inline constexpr std::string_view kReserveIdMark = "z";

// Returns the end of the client ID of a `reserve`, which identifies its key. It differs for a pool,
// because only calls for a pool yield to each other.
[[nodiscard]] std::string reserve_suffix_for(const std::string& key, bool is_pool);
// Returns true if the client is a `reserve` with this key. Version 0.3.0 is not recognized.
[[nodiscard]] bool is_reserving_as(const ClientId& client, const std::string& key);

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
// The grant and the release of a `reserve` use these instead. They keep the reservation of its own
// key, so that a wrong clock cannot remove a rival's stamp before the call has checked it.
void drop_expired_reservations(Record& record, WallTime now, const Claim& acquiring);
void drop_expired_reservations(Record& record, WallTime now, const ClientId& releasing);

// Marks `holder` as using the permits that are reserved under `key`.
void mark_with_key(Holder& holder, std::string_view key);

// Adds `wanted`, which requires that `token` holds the lock with the same claim, or extends the
// reservation that has its key and claim. A reservation is never shortened, and keeps its note
// unless `wanted` has one. A renewal in `wanted` needs only its length. Declines with not_held,
// no_room, too_new, held if the key has another claim, or gate_closed during a migration.
[[nodiscard]] Change reserve(const Record& base, Reservation wanted,
                             std::optional<FencingToken> token, const ReleaseSpec& spec);

// Ends the reservations of `keys`, and hands over as release() does. A freeze stays.
[[nodiscard]] Change unreserve(const Record& base, const std::vector<std::string>& keys,
                               const ReleaseSpec& spec);

}  // namespace dexlock
