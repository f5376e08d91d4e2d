// A brief heartbeat does what the acceptor's rule does, or nothing.
#include "protocol/wire/brief_beats.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/reply_line.hpp"

namespace dexlock::brief_beats_test {
namespace {

// Numbers and ids of which one begins with another, and whose texts are in another order.
TEST(BriefBeats, AreNotedOnlyWhereTheRuleSaysBeatingAndLeaveWhatItLeaves) {
  Random random(1);
  const auto number = [&] { return std::array<std::uint32_t, 3>{1, 9, 19}[random.below(3)]; };
  const auto ballot = [&] { return Ballot{1, number(), {number(), 1}, 0}; };
  const auto op = [&] { return OpId{random.below(4) == 0 ? "op1" : "op"}; };
  int noted = 0;
  for (int round = 0; round < 10'000; ++round) {
    Record record{.count = 19, .op = op()};
    if (random.below(5) != 0) {
      record.holders.push_back({.token = {number()}, .client = {"c"}, .op = op()});
    }
    record.last = Departed{.token = {number()}, .client = {"d"}};
    Durable durable{.promised = {1, 20, {1, 1}, 0},
                    .fence = random.below(2) == 0 ? ballot() : zero_ballot(Epoch{1}),
                    .accepted = ballot(),
                    .value = record};
    durable.open = false;
    SoftState soft;
    for (auto beats = random.below(3); beats > 0; --beats) {
      soft.beats[{number()}] = number();
    }
    soft.promised = random.below(2) == 0 ? std::optional(ballot()) : std::nullopt;
    if (random.below(5) == 0) {
      soft.tickets.push_back({.claim = {{"w"}}, .who = ";t=-"});
    }
    const BriefBeat beat{{number()}, number(), op()};
    std::string list;
    append_brief_beat(list, "job", beat);
    const std::string before = soft_text(soft);
    std::string next;
    const bool is_noted =
        note_brief_beat(parse_brief_beats(list)->front(), durable_text(durable), before, next);

    const bool no_news = record.op == beat.op && soft.tickets.empty() && !soft.beats.empty() &&
                         soft.beats.rbegin()->first == beat.token;
    const Step step = apply(durable, soft, BootId{"b"}, Heartbeat{beat.token, beat.beat, ballot()});
    ASSERT_EQ(is_noted, no_news && step.verdict == Verdict::beating)
        << list << ' ' << durable_text(durable) << ' ' << before;
    ASSERT_EQ(next, is_noted ? soft_text(soft) : "");
    noted += is_noted ? 1 : 0;
  }
  EXPECT_GT(noted, 100);
}

TEST(BriefBeats, TheLongestListFitsIntoALineAndIsReadBack) {
  const std::string id(kIdBytesMax, 'i');
  std::string list;
  std::size_t count = 0;
  for (; has_room_for_beat(list); ++count) {
    append_brief_beat(list, std::string(kLockNameBytesMax, 'n'), {{kTokenMax}, INT32_MAX, {id}});
  }
  const auto read =
      parse_request_line(request_line({INT32_MAX, BriefBeats{{id, id, Epoch{kEpochMax}}, list}}));
  ASSERT_TRUE(read) << read.error().text;
  EXPECT_EQ(parse_brief_beats(std::get<BriefBeats>(read->line).list)->size(), count);
}

TEST(BriefBeats, WhatIsNoListIsRefused) {
  std::string most = "a 1 2 op";
  for (std::size_t count = 1; count < kBriefBeatsMax; ++count) {
    most += " a 1 2 op";
  }
  EXPECT_TRUE(parse_brief_beats(most));
  EXPECT_FALSE(parse_brief_beats(most + " a 1 2 op"));
  EXPECT_FALSE(parse_brief_beats(std::string(kLockNameBytesMax + 1, 'n') + " 1 2 op"));
  for (const char* list : {"", "-", "a 1 2", "a 1 2 op ", "a 1 2 op b", " 1 2 op", "a  2 op",
                           "a 1 02 op", "a 1 2147483648 op"}) {
    EXPECT_FALSE(parse_brief_beats(list)) << list;
  }
  EXPECT_TRUE(parse_reply_line("1 noted 10"));
  EXPECT_FALSE(parse_reply_line("1 noted 12"));
}

}  // namespace
}  // namespace dexlock::brief_beats_test
