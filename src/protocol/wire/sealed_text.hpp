// What a server had of many locks, or is to begin with, as few lines hold it:
//
//   NAME DURABLE TICKETS NAME DURABLE TICKETS ...       or - for none
//
// DURABLE is kDamagedRecord if the server has the lock but cannot read its record.
//
// Threads: pure functions. Hostile input yields nothing, never a guess.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/paxos/sealed_record.hpp"
#include "protocol/wire/line_fields.hpp"

namespace dexlock {

inline constexpr std::string_view kDamagedRecord = "damaged";

// What stands in front takes the rest of the line.
inline constexpr std::size_t kSealedTextBytesMax = kLineBytesMax - 128;

// Adds to the last of `parts`, or as a new one where the line would be too long. Junior tickets are
// left out where even that would not do.
void add_sealed(std::vector<std::string>& parts, const SealedRecord& record);
// The same of texts that have been read from a store: as durable_text.hpp and soft_lists.hpp have
// them.
void add_sealed(std::vector<std::string>& parts, std::string_view name, std::string_view durable,
                std::string_view tickets);

[[nodiscard]] std::string sealed_text(const std::vector<SealedRecord>& records);
[[nodiscard]] std::optional<std::vector<SealedRecord>> parse_sealed(std::string_view text);

}  // namespace dexlock
