// Who had a lock, from when to when, and how that ended: what servers keep of it beside the record,
// for people. Nothing is ever decided by it, and it may lack entries.
//
//   TOKEN:FROM:TO:HOW:WHO      FROM, TO  ms since 1970 on the server's wall clock; `-`: not known
//                              HOW       holding released expired broken ended
//                              WHO       escaped
//
// If the holder stored an outcome, `:STATUS:ok|failed:STARTED:DURATION:HOST` follows. Versions 0.1
// and 0.2 cannot read that form, so it is only used where they do not need it.
//
// "ended" is for a holder of which the server has missed how it ended.
//
// Threads: plain values and pure functions. Hostile input yields nothing, never a guess.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/record/ids.hpp"
#include "protocol/record/stored_outcome.hpp"
#include "protocol/record/terms.hpp"

namespace dexlock {

enum class HoldState { holding, released, expired, broken, ended };

struct PastHold {
  FencingToken token;
  std::optional<std::chrono::milliseconds> from;
  std::optional<std::chrono::milliseconds> to;
  HoldState state = HoldState::holding;
  std::string who;
  std::optional<JobOutcome> outcome{};
  friend bool operator==(const PastHold&, const PastHold&) = default;
};

inline constexpr std::size_t kPastHoldsMax = 20;  // of one lock

[[nodiscard]] std::string past_hold_text(const PastHold& hold);
[[nodiscard]] std::optional<PastHold> parse_past_hold(std::string_view text);

// Separated by commas; `-` if there are none.
[[nodiscard]] std::string past_holds_text(const std::vector<PastHold>& holds);
[[nodiscard]] std::optional<std::vector<PastHold>> parse_past_holds(std::string_view text);

// What became of `holder`, which `after` does not list any more.
[[nodiscard]] HoldState how_ended(const Holder& holder, const Record& after);
// Returns the outcome that `holder` stored with its release, if `after` has it.
[[nodiscard]] std::optional<JobOutcome> stored_outcome(const Holder& holder, const Record& after);
[[nodiscard]] std::string_view hold_word(HoldState state);

}  // namespace dexlock
