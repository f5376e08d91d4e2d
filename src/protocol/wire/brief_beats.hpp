// The heartbeats of many locks in one line, and how a server notes one without taking the lock's
// texts apart.
//
//   NAME TOKEN BEAT OPERATION      for each lock, all separated by blanks
//
// Threads: pure functions. Hostile input yields nothing, never a guess.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/paxos/message.hpp"

namespace dexlock {

inline constexpr std::size_t kBriefBeatsMax = 256;  // in one list

// Requires: has_room_for_beat(list).
void append_brief_beat(std::string& list, std::string_view name, const BriefBeat& beat);
// The list fits into a line with one more, whatever its name.
[[nodiscard]] bool has_room_for_beat(std::string_view list);

// Parts of a list, which must outlive this. A text that is no name, token or operation matches no
// record.
struct ListedBeat {
  std::string_view name;
  std::string_view token;
  std::uint32_t beat = 0;
  std::string_view op;
};
[[nodiscard]] std::optional<std::vector<ListedBeat>> parse_brief_beats(std::string_view list);

// `durable`, `soft`: as in durable_text.hpp. True only if apply() would answer this heartbeat with
// `beating`, it is not the holder's first one here, the record is that of its operation, and nobody
// waits. Then `next` is the soft text that apply() would leave.
[[nodiscard]] bool note_brief_beat(const ListedBeat& beat, std::string_view durable,
                                   std::string_view soft, std::string& next);

}  // namespace dexlock
