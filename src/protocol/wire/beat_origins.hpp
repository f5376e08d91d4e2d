// When the heartbeat numbers of holders were 0, by the clock of whoever took their first heartbeat.
// The numbers follow the clocks of the holders (protocol/lease/beat_number.hpp), so one note for
// each grant tells how old every later heartbeat is. It proves nothing and evicts nobody: it tells
// a client that does not wait for live holders whether to look closer.
//
//   TOKEN:MS,TOKEN:MS      MS: since 1970
//
// Threads: plain values and pure functions. Hostile input yields nothing, never a guess.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/paxos/message.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {

using Moments = std::map<FencingToken, std::chrono::milliseconds>;  // since 1970

[[nodiscard]] std::string moments_text(const Moments& moments);
[[nodiscard]] Moments parse_moments(std::string_view text);

// `heartbeat` came at `now`.
[[nodiscard]] std::chrono::milliseconds beat_origin(const Heartbeat& heartbeat,
                                                    std::chrono::milliseconds now);

// When the holders were last heard of. `granted`: when they were granted the lock, which counts for
// those that have sent no heartbeat. Nothing if that is not known of each. For a semaphore the
// longest silence counts, because removing any one holder frees a permit.
[[nodiscard]] std::optional<std::chrono::milliseconds> latest_sign(const State& state,
                                                                   const Moments& origins,
                                                                   const Moments& granted);

}  // namespace dexlock
