// How a server reports that it is closed to new names: as the field closed=TEXT of its facts.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "protocol/wire/server_facts.hpp"

namespace dexlock {

// Adds nothing if `where_to` is empty, which means that the store is open.
void add_closed_fact(ServerFacts& facts, std::string_view where_to);

// Returns the note with which the server was closed, or nothing if it does not report one.
[[nodiscard]] std::optional<std::string> closed_fact_of(const ServerFacts& facts);

}  // namespace dexlock
