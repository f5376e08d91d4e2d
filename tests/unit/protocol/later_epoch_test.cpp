#include "protocol/paxos/later_epoch.hpp"

#include <gtest/gtest.h>

#include "protocol/record/record.hpp"

namespace dexlock::later_epoch_test {
namespace {

Durable written_in(Epoch epoch) {
  Durable durable = absent_record(epoch);
  durable.promised.round = 7;
  durable.accepted = durable.promised;
  durable.value = Record{.count = 5, .op = {"written"}};
  return durable;
}

TEST(LaterEpoch, KeepsTheRecordAndRefusesEarlierBallots) {
  const Durable before = written_in(Epoch{1});
  Durable after = in_epoch(before, Epoch{9});
  EXPECT_TRUE(after.value == before.value);
  EXPECT_EQ(after.accepted, before.accepted);
  EXPECT_FALSE(after.copied);
  EXPECT_FALSE(after.open);

  SoftState soft;
  Prepare prepare{.ballot = before.promised};
  ++prepare.ballot.round;
  EXPECT_EQ(dexlock::apply(after, soft, {}, prepare).verdict, Verdict::low);
  prepare.ballot.epoch = 9;
  EXPECT_EQ(dexlock::apply(after, soft, {}, prepare).verdict, Verdict::promise);
}

TEST(LaterEpoch, AnAbsentRecordStaysAbsent) {
  const Durable after = in_epoch(absent_record(Epoch{1}), Epoch{9});
  EXPECT_FALSE(after.value);
  EXPECT_EQ(after.accepted, zero_ballot(Epoch{9}));
}

TEST(LaterEpoch, NeverLowersAPromise) {
  const Durable before = written_in(Epoch{9});
  for (const Epoch epoch : {Epoch{8}, Epoch{9}}) {
    EXPECT_EQ(in_epoch(before, epoch).promised, before.promised);
    EXPECT_EQ(in_epoch(before, epoch).open, before.open);
  }
}

}  // namespace
}  // namespace dexlock::later_epoch_test
