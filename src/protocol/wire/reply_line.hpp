// What a native lock server answers, one line for one reply, numbered as the request was; 0 where
// not even the number could be read.
//
//   NUMBER VERDICT DURABLE BOOT BEATS TICKETS     what it knows of the lock, whatever the verdict
//   NUMBER VERDICT ... TICKETS QUEUE              the same to a brief request, if more clients wait
//   NUMBER fault KIND TEXT                        it could not do it; TEXT may contain blanks
//   NUMBER group GROUP EPOCH MEMBERS              the proposal that stands, whoever made it
//   NUMBER active WHERE                           it votes there now
//   NUMBER keys more|end NAMES                    a,b,c in order, or -; after `more` follows
//                                                 another such line of the same number
//   NUMBER sealed part|more|end RECORDS           what it had, as in sealed_text.hpp; after `part`
//                                                 follows another such line, after `more` nothing,
//                                                 but there is more to ask for behind the last name
//   NUMBER noted MARKS                            for each of `beats` 1, or 0: send it as `beat`
//   NUMBER pruned REPLY                           as in prune_text.hpp
//   NUMBER pong                                   it lives; or it is done
//   NUMBER history HOLDS                          as in past_hold.hpp, the newest first
//   NUMBER facts FACTS                            as in server_facts.hpp
//   NUMBER quiet MS                               so long at least, by the server's clock
//
//   VERDICT  promise accepted beating state low far held alive fenced behind gone two-values
//   KIND     unreachable not-member corrupt full busy refused denied
//   DURABLE  as in durable_text.hpp           BEATS, TICKETS, QUEUE  as in soft_lists.hpp
//
// Invariants:  every reply fits into a line: junior tickets are left out of it until it does.
// Threads:     pure functions. Every line is hostile until parse_reply_line has accepted it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "protocol/paxos/message.hpp"
#include "protocol/record/ids.hpp"
#include "protocol/wire/past_hold.hpp"
#include "protocol/wire/request_line.hpp"
#include "protocol/wire/server_facts.hpp"
#include "protocol/wire/where.hpp"

namespace dexlock {

struct GroupStands {
  std::string group;
  Epoch epoch{1};
  std::vector<std::string> members;
};

struct Activated {
  Where where;
};

// Part of the names of all locks: sorted, each once, no more than a line holds.
struct Keys {
  std::vector<std::string> names;
  bool more = false;
};

// Part of what a member had when it was sealed.
struct SealedRecords {
  std::vector<SealedRecord> records;
  bool more = false;  // ask again, behind the last name
  bool part = false;  // another such reply follows at once
};

struct Pong {};

struct PastHolds {
  std::vector<PastHold> holds;
};

// There has been no sign of life from the holders of a lock for at least so long.
struct Quiet {
  std::chrono::milliseconds time{};
};

// A mark for each of BriefBeats, in their order.
struct BeatsNoted {
  static constexpr char kYes = '1';
  static constexpr char kNo = '0';
  std::string marks;
};

using ServerReply = std::variant<Answer, Fault, GroupStands, Activated, Keys, Pong, PastHolds,
                                 ServerFacts, Quiet, SealedRecords, BeatsNoted, PruneReply>;

struct NumberedReply {
  std::uint32_t id = 0;
  ServerReply reply;
};

// Longer texts of a fault are cut; bytes that are not printable ASCII become ?.
inline constexpr std::size_t kFaultBytesMax = 1000;

// Without the newline.
[[nodiscard]] std::string reply_line(const NumberedReply& reply);
// That of an Answer, with the newline, from texts that are at hand. Empty if they do not all fit.
struct StateTexts {
  std::string_view durable;
  std::string_view boot;
  std::string_view beats;
  std::string_view tickets;
};
[[nodiscard]] std::string answer_line(std::uint32_t id, Verdict verdict, const StateTexts& state);
// All of `parts`, which add_sealed() has made, as lines with their newlines.
[[nodiscard]] std::string sealed_lines(std::uint32_t id, const std::vector<std::string>& parts,
                                       bool more);
[[nodiscard]] std::expected<NumberedReply, WireError> parse_reply_line(std::string_view line);

// What became of the request, as one word of the line: its verdict, the kind of its fault, or what
// else the reply is.
[[nodiscard]] std::string_view outcome_of(std::string_view reply_line);

// The answer to a line that is no request.
[[nodiscard]] NumberedReply refusal(const WireError& error);

// All names as replies that each fit into a line; one with no names if there are none.
[[nodiscard]] std::vector<Keys> keys_in_lines(std::vector<std::string> names);

}  // namespace dexlock
