// The time that an operation may take. A plain duration converts to a strict limit, which is what a
// user's own limit means. The limits that dex-lock chooses grow while the servers are slow.
//
// Threads: a plain value.
#pragma once

#include <chrono>

namespace dexlock {

struct TimeLimit {
  using Duration = std::chrono::milliseconds;

  template <class Rep, class Period>
  // NOLINTNEXTLINE(google-explicit-constructor)
  constexpr TimeLimit(std::chrono::duration<Rep, Period> strict) : least(strict), most(strict) {}
  constexpr TimeLimit(Duration usual, Duration longest) : least(usual), most(longest) {}
  constexpr TimeLimit() = default;

  [[nodiscard]] static constexpr TimeLimit at_least(Duration usual) {
    return {usual, Duration::max()};
  }
  [[nodiscard]] constexpr bool may_grow() const { return most > least; }

  Duration least{};
  Duration most{};
};

// An operation makes a few requests, and a store may need several calls for each of them.
inline constexpr int kRepliesPerOperation = 16;

}  // namespace dexlock
