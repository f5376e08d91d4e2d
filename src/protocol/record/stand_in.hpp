// A stand-in is a holder that never renews. It takes the place of a client that the store may have
// forgotten. See "Stand-ins" in docs/internals/cas.md.
//
// Threads: pure functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "protocol/record/record.hpp"

namespace dexlock {

[[nodiscard]] inline bool is_stand_in(const Holder& holder) {
  return holder.client.text == kStandInClient;
}

// The description of a stand-in starts with this if no holder is known.
inline constexpr std::string_view kUnknownHolder = "whoever held it before ";

[[nodiscard]] inline bool is_for_unknown_holder(const Holder& holder) {
  return is_stand_in(holder) && holder.who.starts_with(kUnknownHolder);
}

[[nodiscard]] inline bool has_stand_in(const Record& record) {
  return std::ranges::any_of(record.holders, is_stand_in);
}

// All holders of a record have one mode, and only an exclusive stand-in keeps readers out. Holders
// beside one are therefore stored as exclusive. A reader has no weight then, and a semaphore keeps
// its capacity. The holder of a semaphore's only permit has the weight 2.
inline void store_as_exclusive(const Record& record, Holder& holder) {
  if (holder.mode == Mode::shared) {
    holder.weight = 0;
  } else if (holder.mode == Mode::semaphore && record.capacity == 1) {
    holder.weight = 2;
  }
  holder.mode = Mode::exclusive;
}

// Returns the mode in which the lock was granted to `holder`.
[[nodiscard]] inline Mode granted_mode(const Record& record, const Holder& holder) {
  if (holder.mode != Mode::exclusive) {
    return holder.mode;
  }
  const bool has_permits = record.capacity > 1 || holder.weight > 1;
  return holder.weight == 0 ? Mode::shared : has_permits ? Mode::semaphore : holder.mode;
}

[[nodiscard]] inline std::uint32_t granted_weight(const Record& record, const Holder& holder) {
  return std::max(std::min(holder.weight, record.capacity), 1U);
}

// Returns true if the record has a stand-in, and no client is known to hold the lock exclusively.
[[nodiscard]] inline bool is_blocked_by_stand_in(const Record& record) {
  return has_stand_in(record) && std::ranges::all_of(record.holders, [&](const Holder& holder) {
           return is_stand_in(holder) || granted_mode(record, holder) != Mode::exclusive;
         });
}

}  // namespace dexlock
