// Records as text: printable, without blanks, readable with `cat`, one canonical form per record.
//
//   1;n=COUNT;o=OP[;cap=N][;h=HOLDER[,HOLDER]...][;l=DEPARTED][;g=GATE][;note=TEXT][;d=TEXT][;later
//   fields] HOLDER   = token:client:op:mode:weight:lease:stop:claim:drift:ticket:who[:later fields]
//   DEPARTED = token:client:how:fenced:who        GATE = hold:TEXT | moved:TEXT
//
// Threads: pure functions. Hostile input yields nothing, never a guess.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/fields.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

[[nodiscard]] std::string record_text(const Record& record);

// What could not be read back must not be written: too many bytes, or fields.
[[nodiscard]] bool can_be_read_back(const Record& record);
void append_record(std::string& out, const Record& record);
[[nodiscard]] std::optional<Record> parse_record(std::string_view text);

// These convert a gate that is not open.
void append_gate(std::string& out, const Gate& gate);
[[nodiscard]] bool parse_gate(std::string_view text, Gate& gate);

// Records, tickets and requests write these values in the same way.
inline constexpr EnumWords<Mode, 3> kModeWords({"x", "s", "p"});
inline constexpr EnumWords<EndKind, 3> kEndWords({"released", "expired", "broken"});
[[nodiscard]] std::optional<std::chrono::milliseconds> parse_ms(std::string_view text);
[[nodiscard]] std::optional<WallTime> parse_wall_time(std::string_view text);
[[nodiscard]] std::optional<std::string> parse_free_text(std::string_view text,
                                                         std::size_t bytes_max);

}  // namespace dexlock
