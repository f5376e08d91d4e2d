// The steps that `dex-lock prune` asks one server to take, and their text:
//
//   floor                           return the token floor
//   raise COUNT ROUND               raise the floor to at least this, durably
//   idle NAME NAME ...              return the seconds since each record was last written
//   remove NAME BALLOT ...          remove each record if may_remove() allows it
//   compact                         return unused disk space to the file system
//   drop-sealed                     delete the sealed records of the epochs before the named one
//
//   reply = COUNT ROUND NUMBERS     NUMBERS is a,b,c with one number for each name, or -
//
// Threads: pure functions. Invalid input yields nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "protocol/paxos/token_floor.hpp"
#include "protocol/wire/where.hpp"

namespace dexlock {

// This many names always fit into a line, and other requests wait only briefly for one step.
inline constexpr std::size_t kPruneBatchMax = 64;
// This is the idle time of a lock that has no record. An unknown idle time is 0.
inline constexpr std::uint32_t kIdleSecondsMax = 2'147'483'647;

struct ReadFloor {};
struct RaiseFloor {
  TokenFloor floor;
};
struct ReadIdleTimes {
  std::vector<std::string> names;
};
struct RemoveRecords {
  struct Lock {
    std::string name;
    Ballot accepted;  // Every member has accepted this ballot.
  };
  std::vector<Lock> locks;
};
struct CompactStore {};
// Every member of the request's epoch has begun it. The server need not be one of them.
struct DropSealed {};

using PruneStep =
    std::variant<ReadFloor, RaiseFloor, ReadIdleTimes, RemoveRecords, CompactStore, DropSealed>;

struct PruneRequest {
  Where where;
  PruneStep step;
};

struct PruneReply {
  TokenFloor floor{};  // This is set in replies to ReadFloor and RaiseFloor.
  // ReadIdleTimes returns seconds. RemoveRecords returns 1 for each record that it removed.
  std::vector<std::uint32_t> numbers{};
};

[[nodiscard]] std::string prune_step_text(const PruneStep& step);
[[nodiscard]] std::optional<PruneStep> parse_prune_step(std::string_view text);
[[nodiscard]] std::string prune_reply_text(const PruneReply& reply);
[[nodiscard]] std::optional<PruneReply> parse_prune_reply(std::string_view text);

// COUNT ROUND
[[nodiscard]] std::string floor_text(const TokenFloor& floor);
[[nodiscard]] std::optional<TokenFloor> parse_floor(std::string_view count, std::string_view round);

}  // namespace dexlock
