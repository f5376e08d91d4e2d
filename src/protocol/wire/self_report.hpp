// What a native server reports about its own state, as additional fields of its facts:
//
//   problem=TEXT   why it cannot vote or accept clients; `-` if it has checked and found nothing
//   warning=TEXT   what needs attention soon; left out if there is nothing
//   denied=TEXT    why this client may not use any lock; left out if it may use some
//
// TEXT is escaped as in base/escape.hpp. Clients ignore the fields that they do not know.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "protocol/wire/server_facts.hpp"

namespace dexlock {

struct SelfReport {
  std::string problem;
  std::string warning;
  friend bool operator==(const SelfReport&, const SelfReport&) = default;
};

void add_self_report(ServerFacts& facts, const SelfReport& report);
// Returns nothing if the server does not check itself.
[[nodiscard]] std::optional<SelfReport> self_report_of(const ServerFacts& facts);

[[nodiscard]] std::string denial_field(std::string_view why);
[[nodiscard]] std::optional<std::string> denial_of(const ServerFacts& facts);

}  // namespace dexlock
