// A message that was sent to all servers, and which of them have answered it.
//
// Threads: plain value.
#pragma once

#include <bitset>
#include <cstdint>

#include "protocol/record/quorum.hpp"

namespace dexlock {

using ServerSet = std::bitset<kServersMax>;

struct Poll {
  // `id`: pairs the answers with the message.
  Poll(std::uint32_t id, std::size_t asked) : attempt(id), servers(asked) {}

  [[nodiscard]] bool has_majority() const { return answered.count() >= majority(servers); }
  // Too few are left that may still answer.
  [[nodiscard]] bool is_hopeless() const { return servers - failed.count() < majority(servers); }

  std::uint32_t attempt;
  std::size_t servers;
  ServerSet answered;
  ServerSet failed;
};

}  // namespace dexlock
