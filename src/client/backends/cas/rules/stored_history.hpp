// The recent holds of a lock in a compare-and-swap store. Every write includes them, so all but the
// newest are kept as short text that a write only has to copy.
//
// Threads: a plain value.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/record/record.hpp"
#include "protocol/wire/past_hold.hpp"

namespace dexlock {

class StoredHistory {
 public:
  StoredHistory() = default;
  // The newest hold comes first.
  explicit StoredHistory(const std::vector<PastHold>& holds);
  // Nothing depends on the history, so the part from the first unreadable entry on is dropped.
  [[nodiscard]] static StoredHistory parse(std::string_view text);

  // Drops the oldest hold if the history is full.
  void add(PastHold hold);
  // Records the end of `holder`, which the record `after` no longer lists.
  void end(const Holder& holder, const Record& after, std::chrono::milliseconds at);

  [[nodiscard]] std::vector<PastHold> holds() const;
  void append_to(std::string& text) const;

 private:
  std::optional<PastHold> newest_;
  std::string older_;  // Each entry starts with a comma, and is relative to the one before it.
};

}  // namespace dexlock
