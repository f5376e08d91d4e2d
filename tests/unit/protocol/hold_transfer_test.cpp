#include "protocol/record/hold_transfer.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

namespace dexlock::hold_transfer_test {
namespace {

using namespace std::chrono_literals;

const FencingToken kFirst = make_token(Epoch{1}, 1);

RemoteHold generation(std::uint32_t number, char digit = 'a') {
  return {std::string(24, digit), number};
}

ReleaseSpec operation(const std::string& op) { return {.epoch = Epoch{1}, .op = OpId{op}}; }

Record held_by(const RemoteHold& remote, const Record& base = {}) {
  return acquire(base, {.claim = {remote.client()},
                        .op = {"get"},
                        .epoch = Epoch{1},
                        .terms = {30s, 5s, 3s},
                        .who = "esx"})
      .next.value();
}

Change move_to(const Record& base, std::uint32_t number, const std::string& op = "move") {
  return transfer_hold(base, generation(number), kFirst, operation(op));
}

TEST(HoldTransfer, GrantsANewTokenOnTheSameTerms) {
  const Record before = held_by(generation(0));
  const Record after = move_to(before, kHoldGenerationMax).next.value();
  Holder expected = before.holders.at(0);
  expected.client = generation(kHoldGenerationMax).client();
  expected.token = make_token(Epoch{1}, 2);
  expected.op = {"move"};
  EXPECT_EQ(after.holders, std::vector{expected});
  EXPECT_EQ(move_to(after, kHoldGenerationMax).next, after);
}

TEST(HoldTransfer, DoesNotKeepTheShortLeaseOfAHandover) {
  Record inherited = held_by(generation(0));
  inherited.holders.at(0).ticket = 7;
  EXPECT_FALSE(move_to(inherited, 1).next.value().holders.at(0).ticket);
}

TEST(HoldTransfer, NeedsAnEarlierGenerationOfTheSameHold) {
  const Record second = move_to(held_by(generation(0)), 2).next.value();
  const Record released = release_hold(second, generation(2), operation("end")).next.value();
  for (const Record& base : {Record{}, released, second, held_by(generation(3)),
                             held_by(generation(0, 'b')), held_by(generation(0), released)}) {
    EXPECT_EQ(move_to(base, 2, "late").declined, Declined::not_held);
  }
  EXPECT_TRUE(move_to(second, 3, "next").next);
}

TEST(HoldTransfer, NeverLowersTheTokenThatTheClientKnows) {
  const Change change = transfer_hold(held_by(generation(1)), generation(3),
                                      make_token(Epoch{1}, 2), operation("move"));
  EXPECT_EQ(change.declined, Declined::set_back);
}

TEST(HoldTransfer, PassesAFreezeAndKeepsIt) {
  const Record frozen = hold(held_by(generation(0)), "disks", {"freeze"}).next.value();
  EXPECT_EQ(move_to(frozen, 1).next.value().gate, frozen.gate);
}

TEST(HoldTransfer, AReleaseEndsAnyGenerationButNoOtherHold) {
  const Record held = held_by(generation(2));
  ReleaseSpec spec = operation("end");
  spec.waiting = {{.number = 1, .claim = {generation(0).client()}}};
  EXPECT_TRUE(release_hold(held, generation(5), spec).next.value().is_free());
  EXPECT_EQ(release_hold(held, generation(2, 'b'), spec).next, held);
}

}  // namespace
}  // namespace dexlock::hold_transfer_test
