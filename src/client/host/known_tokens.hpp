// The highest fencing token that this host knows of each lock of one group. Servers that were set
// back to an earlier state, as by a backup, know of none so high, and are found out by it. Unlike
// what was seen of holders it counts for ever, also after a reboot.
//
// A sparse file of places of one size; a lock's digest leads to its place, where it may push out
// another one.
//
//   place = DIGEST GROUP TOKEN known|forgotten, blanks, newline
//
// Invariants:  a token is only ever replaced by a higher one of the same lock and group;
//              what is missing or torn costs a check, not a lock. The file has a greatest size.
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
  FencingToken token;
  bool forgotten = false;  // when last asked the servers did not know of it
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
