// The options of `dex-lock reserve` that exist for CI systems, and that the libraries do not offer.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <string>

namespace dexlock {

inline constexpr std::chrono::hours kRenewedLengthMax{24};

struct ReserveRules {
  // The caller repeats the call within the duration, which is at most kRenewedLengthMax.
  bool renewed = false;
  // A stamp is the last word of a note. The call fails if the key's reservation has a stamp that
  // starts with this text and differs from its own. It requires a single lock.
  std::string rival_stamp{};
};

}  // namespace dexlock
