// Encodes and decodes the messages between a package's supervisor and its guard. They are
// specified under "The guard's messages" in docs/internals/guardian.md.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "failover/rules/resource.hpp"

namespace dexlock {

// Raised when what supervisor and guard say to each other changes its meaning.
inline constexpr std::string_view kTalkVersion = "1";

using Words = std::vector<std::string>;

// Each word ended by a zero byte. What follows the last one is none.
[[nodiscard]] std::string text_of(const Words& words);
[[nodiscard]] Words words_in(std::string_view text);

struct HeldLease {
  std::uint64_t token = 0;
  std::chrono::nanoseconds term{};
  std::chrono::nanoseconds signal_at{};
  std::chrono::nanoseconds kill_at{};
};
// The four words from `at` on, which are all that is left.
[[nodiscard]] std::optional<HeldLease> read_lease(const Words& words, std::size_t at);

// What is done with the package when nobody is left to ask.
struct Will {
  std::vector<PackageStep> stop;
  std::optional<PackageStep> fence;
};
[[nodiscard]] Words words_of(const Will& will);
[[nodiscard]] std::optional<Will> read_will(const Words& words);

void append_step(Words& words, const PackageStep& step);
// From `at` on; false: there is no whole one.
bool take_step(const Words& words, std::size_t& at, PackageStep& step);

}  // namespace dexlock
