#include "protocol/wire/beat_origins.hpp"

#include <gtest/gtest.h>

#include "protocol/record/record.hpp"

namespace dexlock::beat_origins_test {
namespace {

using namespace std::chrono_literals;

State held(std::initializer_list<std::uint64_t> tokens) {
  State state;
  for (const std::uint64_t token : tokens) {
    state.value.edit().holders.emplace_back().token = {token};
  }
  return state;
}

TEST(BeatOrigins, TellWhenALaterHeartbeatCame) {
  const auto origin = beat_origin({.token = {7}, .beat = 5'000, .granted = {}}, 2'000'000ms);
  State state = held({7});
  state.beats[{7}] = 5'000;
  EXPECT_EQ(latest_sign(state, {{{7}, origin}}, {}), 2'000'000ms);
  state.beats[{7}] = 5'600;
  EXPECT_EQ(latest_sign(state, {{{7}, origin}}, {}), 2'060'000ms);
}

TEST(BeatOrigins, CountTheGrantForWhoHasSentNoHeartbeat) {
  const State state = held({7});
  EXPECT_EQ(latest_sign(state, {{{7}, 1ms}}, {{{7}, 900ms}}), 900ms);
}

TEST(BeatOrigins, CountTheHolderThatWasHeardOfLast) {
  State state = held({7, 8});
  state.beats[{7}] = 10;
  EXPECT_EQ(latest_sign(state, {{{7}, 1'000ms}}, {{{8}, 1'500ms}}), 2'000ms);
  EXPECT_EQ(latest_sign(state, {{{7}, 1'000ms}}, {{{8}, 2'500ms}}), 2'500ms);
}

TEST(BeatOrigins, TellNothingIfOneHolderIsNotKnown) {
  State state = held({7, 8});
  EXPECT_EQ(latest_sign(state, {}, {{{7}, 1ms}}), std::nullopt);
  state.beats[{8}] = 10;
  EXPECT_EQ(latest_sign(state, {}, {{{7}, 1ms}, {{8}, 1ms}}), std::nullopt);
}

TEST(BeatOrigins, AreReadAsTheyWereWritten) {
  const Moments moments{{{7}, 0ms}, {{8}, 1'766'232'000'000ms}};
  EXPECT_EQ(moments_text(moments), "7:0,8:1766232000000");
  EXPECT_EQ(parse_moments(moments_text(moments)), moments);
  for (const char* text :
       {"", "7", "7:", ":1", "7:1,", "7:x", "7:1 ", "0:1", "7:9999999999999999"}) {
    EXPECT_EQ(parse_moments(text), Moments()) << text;
  }
}

TEST(BeatOrigins, TheLongestSilenceCountsForASemaphore) {
  Record record;
  record.holders = {Holder{.token = {7}, .mode = Mode::semaphore},
                    Holder{.token = {8}, .mode = Mode::semaphore}};
  State state;
  state.value = record;
  EXPECT_EQ(latest_sign(state, {}, {{{7}, 2'500ms}, {{8}, 1'500ms}}), 1'500ms);
}

}  // namespace
}  // namespace dexlock::beat_origins_test
