#include "protocol/session/lock_view.hpp"

#include <gtest/gtest.h>

#include "protocol/record/record.hpp"

namespace dexlock::lock_view_test {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kLease{1000};

Instant at(int ms) { return Instant{milliseconds(ms), milliseconds(ms)}; }

// A server that accepted in this round that `client` got the `count`th grant.
State held(std::uint32_t round, const std::string& client, std::uint64_t count = 1) {
  State state;
  state.accepted.round = round;
  state.boot = {"boot"};
  state.value = Record{.count = count, .op = {"op"}};
  state.value.edit().holders.push_back(Holder{.token = make_token(Epoch{1}, count),
                                              .client = {client},
                                              .op = {"grant"},
                                              .terms = {.lease = kLease, .claim = kLease}});
  return state;
}

class LockViewTest : public testing::Test {
 protected:
  [[nodiscard]] bool is_dead(const State& state, int ms) const {
    return view_.dead_holder(record_of(state), {}, at(ms)).has_value();
  }

  LockView view_{3, Epoch{1}, ClientId{"me"}, 0};
};

TEST_F(LockViewTest, AHolderIsDeadAfterAMajorityHasSeenNoHeartbeatForALease) {
  const State state = held(1, "a");
  view_.saw(0, state, at(0));
  EXPECT_FALSE(is_dead(state, 5000)) << "one server proves nothing";
  view_.saw(1, state, at(100));
  EXPECT_FALSE(is_dead(state, 1099));
  EXPECT_EQ(view_.takeover_wait(record_of(state), {}, at(1099)), milliseconds(1));
  EXPECT_TRUE(is_dead(state, 1100));
  State beaten = state;
  beaten.beats[FencingToken{1}] = 7;
  view_.saw(1, beaten, at(1200));
  EXPECT_FALSE(is_dead(state, 1300));
}

// Plain-file stores without a boot ID report identical floor records.
TEST_F(LockViewTest, TheTokenFloorIsNoGrant) {
  State floor;
  floor.accepted = zero_ballot(Epoch{1});
  floor.value = Record{.count = 100, .op = {"floor"}};
  view_.saw(0, floor, at(0));
  view_.saw(1, floor, at(0));
  EXPECT_EQ(view_.highest_token(), FencingToken{});
}

TEST_F(LockViewTest, WatchesEverybodyButItself) {
  view_.saw(0, held(1, "me"), at(0));
  EXPECT_TRUE(view_.observers().empty());
  view_.saw(0, held(2, "a", 2), at(0));
  EXPECT_EQ(view_.observers().size(), 1U);
}

// The others would only disturb the rivals that can.
TEST_F(LockViewTest, OnlyARivalWithAVoteDecidesASplitFastBallot) {
  const auto vote = [&](std::size_t server, const std::string& client) {
    State state = held(1, client);
    state.accepted.fast = 1;
    view_.saw(server, state, at(0));
  };
  vote(0, "a");
  vote(1, "b");
  vote(2, "c");
  EXPECT_FALSE(view_.is_undecided());
  vote(2, "me");
  EXPECT_TRUE(view_.is_undecided());
}

TEST_F(LockViewTest, AClassicVoteForThisClientCountsIfOnlyAFailedServerHasALaterOne) {
  State mine = held(1, "me");
  State none;
  mine.promised.round = none.promised.round = 3;
  view_.saw(0, mine, at(0));
  view_.saw(1, none, at(0));
  view_.saw(2, held(2, "b"), at(0));
  EXPECT_TRUE(view_.is_undecided());
}

TEST_F(LockViewTest, ASplitBallotStaysUndecidedIfOnlyAFailedServerHasTheDecision) {
  State mine = held(1, "me");
  mine.accepted.fast = 1;
  State rival = held(1, "a");
  rival.accepted.fast = 1;
  view_.saw(0, mine, at(0));
  view_.saw(1, rival, at(0));
  view_.saw(2, held(2, "b"), at(0));
  EXPECT_FALSE(view_.is_undecided()) << "that server may still be responding";
  mine.promised.round = rival.promised.round = 3;
  view_.saw(0, mine, at(0));
  view_.saw(1, rival, at(0));
  EXPECT_TRUE(view_.is_undecided());
  view_.saw(1, held(2, "b"), at(1));
  EXPECT_FALSE(view_.is_undecided());
}

TEST_F(LockViewTest, OrWhoIsShownTheValueThatWasVotedOn) {
  State vote = held(2, "a", 2);
  vote.accepted.fast = 1;
  view_.saw(0, vote, at(0));
  view_.saw(1, vote, at(0));
  State other = held(1, "b");
  view_.saw(2, other, at(0));
  EXPECT_FALSE(view_.is_undecided()) << "nothing can be built on an older one";
  other.accepted.round = 2;
  view_.saw(2, other, at(0));
  EXPECT_TRUE(view_.is_undecided());
}

TEST_F(LockViewTest, AnAnswerThatWasOvertakenReplacesNothing) {
  EXPECT_EQ(view_.newest(), nullptr);
  view_.saw(0, held(2, "b", 2), at(0));
  view_.saw(0, held(1, "a"), at(1));
  ASSERT_NE(view_.newest(), nullptr);
  EXPECT_EQ(view_.newest()->accepted.round, 2U);
  EXPECT_EQ(view_.highest_token(), FencingToken{}) << "one server alone shows it";
  view_.saw(1, held(2, "b", 2), at(2));
  EXPECT_EQ(view_.highest_token(), FencingToken{2});
}

}  // namespace
}  // namespace dexlock::lock_view_test
