// The highest fencing token that this host has seen for each lock of one group. Servers that have
// been rolled back, as by restoring a backup, know only lower tokens, which gives them away. Unlike
// observations of holders, tokens stay valid after a reboot.
//
// The file is a sparse table. A lock's digest selects its slot, where it may replace another lock.
// Versions up to 0.8.0 stop reading a slot at the two spaces, and write no round.
//
//   slot = DIGEST GROUP TOKEN known|forgotten, two spaces, ROUND, spaces, newline
//
// Invariants:  within one lock and group, only a higher token replaces a token;
//              a missing or torn slot costs a check, and never a lock.
// Threads:     any.      Never does: sync.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client/host/host_state.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {

struct KnownToken {
  std::string group;
  FencingToken token;       // It is zero if unknown, or if the store detects rollbacks itself.
  bool forgotten = false;   // The servers did not know the token when they were last asked.
  std::uint64_t round = 0;  // A classic ballot that starts above this round needs no retry.
  friend bool operator==(const KnownToken&, const KnownToken&) = default;
};

class KnownTokens {
 public:
  explicit KnownTokens(StatePath file) : file_(std::move(file)) {}

  [[nodiscard]] std::optional<KnownToken> find(std::string_view lock) const;
  void note(std::string_view lock, KnownToken known) const;
  void forget_all() const;

 private:
  StatePath file_;
};

}  // namespace dexlock
