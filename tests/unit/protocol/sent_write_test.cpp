// The shortcuts for writes must agree with the general formatter and parser.
#include "protocol/wire/sent_write.hpp"

#include <gtest/gtest.h>

#include "protocol/record/record.hpp"
#include "protocol/wire/reply_line.hpp"

namespace dexlock::sent_write_test {
namespace {

const BootId kBoot{"boot1"};
constexpr Ballot kBallot{1, 4, {7, 8}, 0};
constexpr Ballot kNext{1, 5, {7, 8}, 0};

// Neighbors in this list differ in a single field.
std::vector<Request> writes() {
  const Record free{.count = 3, .op = {"a"}, .data = "some value", .data_token = {2}};
  Record held = free;
  held.holders.push_back({.token = {3}, .client = {"c"}, .op = {"a"}, .who = "user@host 1"});
  Record frozen = held;
  frozen.gate = {GateState::hold, "note"};
  return {Accept{kNext, free, {}, true},
          Accept{kBallot, free, {}, true},
          Accept{kBallot, free, {}, false},
          Accept{kBallot, free, kNext, false},
          Accept{kBallot, held, kNext, false},
          Accept{kBallot, frozen, kNext, false},
          Fast{.asker = {.claim = {.client = {"c"}}}, .op = {"a"}},
          Fast{.asker = {.claim = {.client = {"d"}}}, .op = {"a"}},
          Fast{.asker = {.claim = {.client = {"d"}}}, .op = {"b"}}};
}

State state_after(const Accept& accept) {
  return {.promised = accept.next.value_or(accept.ballot),
          .fence = {1, 2, {3, 4}, 0},
          .accepted = accept.ballot,
          .open = accept.open,
          .value = accept.value,
          .boot = kBoot};
}

std::string text_of(const State& state) {
  return reply_line({1, Answer{Verdict::accepted, state}}).substr(2);
}

// Returns true if the shortcut reads the text.
bool compare_with_parser(const std::string& text, const SentWrite& sent) {
  Answer answer;
  if (!read_acceptance(text, sent, kBoot, answer)) {
    return false;
  }
  EXPECT_EQ(reply_line({1, answer}), "1 " + text);
  const auto parsed = parse_reply_line("1 " + text);
  EXPECT_TRUE(parsed && std::get<Answer>(parsed->reply).state.value == answer.state.value) << text;
  return true;
}

TEST(SentWrite, FormatsEachWriteOnce) {
  const Where where{"g", "i", Epoch{1}};
  for (const Request& request : writes()) {
    const auto sent = format_write(request);
    EXPECT_EQ(format_write(request), sent);
    std::string line;
    set_request_line(line, 7, where_text(where), "lock", request, sent->arguments);
    EXPECT_EQ(line, request_line({7, KeyRequest{where, "lock", request, true}}));
  }
  EXPECT_EQ(format_write(Read{}), nullptr);
}

TEST(SentWrite, ReusesTheRecordThatTheServerRepeats) {
  const auto sent = format_write(writes().front());
  const auto& accept = std::get<Accept>(sent->request);
  Answer answer;
  ASSERT_TRUE(read_acceptance(text_of(state_after(accept)), *sent, kBoot, answer));
  EXPECT_EQ(&*answer.state.value, &*accept.value);
}

TEST(SentWrite, ReportsTheServersStateIfItDiffersFromTheRequest) {
  for (const Request& request : writes()) {
    for (const Request& other : writes()) {
      if (const auto* stored = std::get_if<Accept>(&other)) {
        EXPECT_TRUE(compare_with_parser(text_of(state_after(*stored)), *format_write(request)));
      }
    }
  }
}

TEST(SentWrite, LeavesWaitersAndNewBootIdsToTheParser) {
  const auto sent = format_write(writes().front());
  State state = state_after(std::get<Accept>(sent->request));
  state.boot = BootId{"boot12"};
  EXPECT_FALSE(compare_with_parser(text_of(state), *sent));
  state.boot = kBoot;
  state.tickets.push_back({.claim = {.client = {"w"}}});
  EXPECT_FALSE(compare_with_parser(text_of(state), *sent));
}

TEST(SentWrite, AgreesWithTheParserOnDamagedReplies) {
  for (const Request& request : writes()) {
    const auto* accept = std::get_if<Accept>(&request);
    if (accept == nullptr) {
      continue;
    }
    const auto sent = format_write(request);
    State state = state_after(*accept);
    state.beats[FencingToken{3}] = 2;
    const std::string text = text_of(state);
    ASSERT_TRUE(compare_with_parser(text, *sent));
    for (std::size_t at = 0; at < text.size(); ++at) {
      compare_with_parser(text.substr(0, at), *sent);
      for (const char* other : {"", "0", "9", " ", ";", "-", "x", "\t"}) {
        compare_with_parser(std::string(text).replace(at, 1, other), *sent);
        compare_with_parser(std::string(text).insert(at, other), *sent);
      }
    }
  }
}

}  // namespace
}  // namespace dexlock::sent_write_test
