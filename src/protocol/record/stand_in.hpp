// A stand-in is a holder that never renews. It takes the place of a client that the store may have
// forgotten. See "Stand-ins" in docs/internals/cas.md.
//
// Threads: pure functions.
#pragma once

#include <algorithm>

#include "protocol/record/record.hpp"

namespace dexlock {

[[nodiscard]] inline bool is_stand_in(const Holder& holder) {
  return holder.client.text == kStandInClient;
}

[[nodiscard]] inline bool has_stand_in(const Record& record) {
  return std::ranges::any_of(record.holders, is_stand_in);
}

// All holders of a record have one mode, and only an exclusive stand-in keeps readers out. Holders
// beside one are therefore stored as exclusive. A reader has no weight then, and a semaphore keeps
// its capacity.
inline void store_as_exclusive(Holder& holder) {
  holder.weight = holder.mode == Mode::shared ? 0 : holder.weight;
  holder.mode = Mode::exclusive;
}

// Returns the mode in which the lock was granted to `holder`.
[[nodiscard]] inline Mode granted_mode(const Record& record, const Holder& holder) {
  if (holder.mode != Mode::exclusive) {
    return holder.mode;
  }
  return holder.weight == 0 ? Mode::shared : record.capacity > 1 ? Mode::semaphore : holder.mode;
}

// Returns true if the record has a stand-in, and no client is known to hold the lock exclusively.
[[nodiscard]] inline bool is_blocked_by_stand_in(const Record& record) {
  return has_stand_in(record) && std::ranges::all_of(record.holders, [&](const Holder& holder) {
           return is_stand_in(holder) || granted_mode(record, holder) != Mode::exclusive;
         });
}

}  // namespace dexlock
