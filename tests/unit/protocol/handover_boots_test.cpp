#include "protocol/record/handover_boots.hpp"

#include <gtest/gtest.h>

#include "cluster.hpp"
#include "protocol/record/extra_texts.hpp"

namespace dexlock::handover_boots_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr seconds kLease{10};
constexpr seconds kClaim{5};

Ticket reader(std::uint64_t number) {
  return {.claim = {.client = {"c" + std::to_string(number)}, .mode = Mode::shared},
          .terms = FakeCluster::terms(kLease),
          .refresh = 1,
          .who = std::string(kWhoBytesMax, 'w')};
}

Record with_another_reader(const Record& base, const std::vector<BootId>& boots) {
  Record next =
      *passed_on(base, {.epoch = Epoch{1}, .op = {"op"}, .waiting = {reader(base.count)}}).next;
  note_handover_boots(base, next, boots);
  return next;
}

TEST(HandoverBoots, OnlyTheNewSuccessorGetsThem) {
  const Record first = with_another_reader({}, {});
  const Record second = with_another_reader(first, {{"one"}, {}, {"two"}});
  const Record third = parse_record(record_text(with_another_reader(second, {{"new"}}))).value();
  ASSERT_EQ(third.holders.size(), 3U);
  EXPECT_EQ(third.holders[0], first.holders[0]);
  EXPECT_EQ(extra_texts(third.holders[1]), std::vector<std::string>{"boots=oPOngCHVIOfZ0Ipdu4TM"});
  EXPECT_TRUE(names_handover_boot(third.holders[1], {"one"}));
  EXPECT_TRUE(names_handover_boot(third.holders[1], {"two"}));
  EXPECT_FALSE(names_handover_boot(third.holders[1], {}));
  EXPECT_FALSE(names_handover_boot(third.holders[1], {"new"}));
  EXPECT_TRUE(names_handover_boot(third.holders[2], {"new"}));
}

TEST(HandoverBoots, ATruncatedHashNamesNothing) {
  Holder holder = with_another_reader({}, {{"one"}}).holders.at(0);
  auto texts = extra_texts(holder);
  texts.at(0).pop_back();
  set_extra_texts(holder, texts);
  EXPECT_FALSE(names_handover_boot(holder, {"one"}));
}

TEST(HandoverBoots, TheyTakeNoRoomFromHolders) {
  Record with;
  Record without;
  for (std::size_t i = 0; i < kHoldersMax; ++i) {
    with = with_another_reader(with, std::vector<BootId>(kServersMax, {"boot"}));
    without = with_another_reader(without, {});
    ASSERT_TRUE(can_be_read_back(with));
  }
  EXPECT_LT(without.holders.size(), kHoldersMax) << "the record must be full";
  EXPECT_EQ(with, without);
}

// A slow rival can propose the same grant after the chosen one was claimed and the claim was lost.
TEST(HandoverBoots, OnlyThoseOfAChosenRecordCount) {
  const auto state = [](std::uint32_t round, const BootId& boot) {
    State shown{.value = with_another_reader({}, {{"one"}, {"two"}}), .boot = boot};
    shown.accepted.round = round;
    return shown;
  };
  const Instant after_claim{kClaim + seconds(1), kClaim + seconds(1)};
  LockView view(3, Epoch{1}, {"me"}, 0);
  view.saw(0, state(1, {"one"}), {});
  view.saw(1, state(2, {"two"}), {});
  EXPECT_FALSE(view.dead_holder(view.record(), {}, after_claim));
  view.saw(2, state(2, {"three"}), {});
  EXPECT_TRUE(view.dead_holder(view.record(), {}, after_claim));
}

struct NewHostAfterHandover : testing::Test {
  FakeCluster cluster{3};
  std::size_t holder = arrive("holder");
  std::size_t waiter = arrive("waiter");

  NewHostAfterHandover() {
    cluster.renew(holder);
    cluster.run_for({});
  }

  std::size_t arrive(const std::string& name) {
    const std::size_t client = cluster.add(name, kLease);
    cluster.client(client).setup.queues = true;
    cluster.start(client);
    cluster.acquire(client);
    cluster.run_for({});
    return client;
  }
  void hand_to_dead_waiter() {
    cluster.kill(waiter);
    cluster.release(holder);
    cluster.run_for({});
  }
  // The waiter is cut off in the meantime. The result is rounded down.
  seconds time_to_acquire() {
    const Nanoseconds start = cluster.now();
    const std::size_t late = arrive("late");
    while (!cluster.holds(late) && cluster.now() < start + 2 * kLease) {
      cluster.run_for(milliseconds(100), FakeCluster::of(late));
    }
    EXPECT_FALSE(cluster.holds(waiter)) << "the lock has two holders";
    return std::chrono::floor<seconds>(cluster.now() - start);
  }
};

TEST_F(NewHostAfterHandover, WaitsOnlyForTheClaimTime) {
  hand_to_dead_waiter();
  EXPECT_EQ(time_to_acquire(), kClaim);
}

TEST_F(NewHostAfterHandover, IsNotDelayedByAServerThatIsDown) {
  hand_to_dead_waiter();
  cluster.server(0).up = false;
  EXPECT_EQ(time_to_acquire(), kClaim);
}

TEST_F(NewHostAfterHandover, IsNotDelayedByOneReboot) {
  hand_to_dead_waiter();
  cluster.reboot(0);
  EXPECT_EQ(time_to_acquire(), kClaim);
}

TEST_F(NewHostAfterHandover, WaitsForTheLeaseIfAMajorityHasRebooted) {
  hand_to_dead_waiter();
  cluster.reboot(0);
  cluster.reboot(1);
  EXPECT_EQ(time_to_acquire(), kLease);
}

TEST_F(NewHostAfterHandover, WaitsForTheLeaseAfterAMembershipChange) {
  hand_to_dead_waiter();
  cluster.reconfigure(3, {0, 1});
  EXPECT_EQ(time_to_acquire(), kLease);
}

TEST_F(NewHostAfterHandover, WaitsForTheLeaseIfTheLockWasClaimed) {
  cluster.release(holder);
  cluster.run_for(milliseconds(700));
  ASSERT_TRUE(cluster.holds(waiter));
  EXPECT_EQ(time_to_acquire(), kLease);
}

// Server 0 has only an earlier proposal of the handover, and acknowledges the claim. It accepts
// a delayed value without the grant and reboots, so it appears never to have listed the successor.
TEST_F(NewHostAfterHandover, NeverOverlapsAClaimThatALaggingServerHasLost) {
  const Value before = cluster.server(0).durable.value;
  cluster.release(holder);
  cluster.run_for({});
  Ballot delayed = cluster.server(0).durable.accepted;
  ++delayed.round;
  cluster.server(0).durable.promised = delayed;
  for (const std::size_t server : {1U, 2U}) {
    cluster.server(server).durable.accepted.round += 2;
    cluster.server(server).durable.promised.round += 2;
    cluster.tell(waiter, server);
  }
  cluster.run_for({}, [](const FakeCluster::Message& message) {
    return message.server != 1 && std::holds_alternative<Heartbeat>(message.request);
  });
  ASSERT_TRUE(cluster.holds(waiter));

  FakeCluster::Server& lagging = cluster.server(0);
  const Request accept = Accept{.ballot = delayed, .value = before};
  ASSERT_EQ(apply(lagging.durable, lagging.soft, lagging.boot, accept).verdict, Verdict::accepted);
  cluster.reboot(0);
  EXPECT_EQ(time_to_acquire(), kClaim);
}

}  // namespace
}  // namespace dexlock::handover_boots_test
