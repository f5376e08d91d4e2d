// A group of lock servers: a set of stores, each named by the incarnation id drawn when its
// directory was made. The group keeps its id for life; the epoch counts its sets of members.
//
// Threads: plain values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/record/ids.hpp"

namespace dexlock {

struct Group {
  std::string id;
  Epoch epoch{1};
  std::vector<std::string> members;  // incarnations, sorted
  // Of each member, as lock_servers names it; empty in the first epoch, which notes none.
  std::vector<std::string> addresses;
  // Those of the members of the epoch before: whoever completes the change asks them.
  std::vector<std::string> before;
  friend bool operator==(const Group&, const Group&) = default;
};

// Only a recovery from a minority and a jump (epoch_jump.hpp) lead to a multiple of this number. A
// recovery skips at least this many epochs, because the lost members may have been in later ones.
inline constexpr std::uint64_t kEpochsLeftOut = 1024;

[[nodiscard]] constexpr bool is_after_loss(Epoch epoch) {
  return epoch.value % kEpochsLeftOut == 0;
}
[[nodiscard]] constexpr Epoch epoch_after_loss(Epoch last) {
  return Epoch{(last.value / kEpochsLeftOut + 2) * kEpochsLeftOut};
}
[[nodiscard]] constexpr Epoch epoch_after_change(Epoch last) {
  const Epoch next{last.value + 1};
  return is_after_loss(next) ? Epoch{next.value + 1} : next;
}

}  // namespace dexlock
