// The largest semaphore that a lock has room for.
#include "client/engine/semaphore_room.hpp"

#include "client/host/who_text.hpp"
#include "engine_fixture.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock::sim::semaphore_room_test {
namespace {

using SemaphoreRoom = EngineTest;

TEST_F(SemaphoreRoom, TheTotalInTheErrorCanBeFilledByHandoversToLongNames) {
  LeaseOptions options{
      .name = "a", .sharing = {Sharing::Mode::permits, 2, 129}, .command = std::string(200, 'x')};
  const LeaseRequest& refused = attempt(options);
  EXPECT_EQ(refused.error, Errc::bad_argument);
  EXPECT_THAT(refused.why, HasSubstr("the largest total that works is 128:"));

  options.sharing.of = 128;
  LeaseRequest& writer = hold({.name = "a", .command = options.command});
  std::vector<LeaseRequest*> waiters;
  waiters.reserve(kHoldersMax);
  while (waiters.size() < kHoldersMax) {
    waiters.push_back(&request(writer.process, options));
  }
  advance(1s);
  EXPECT_TRUE(writer.lease->release(1s));
  advance(1min);
  for (const LeaseRequest* waiter : waiters) {
    EXPECT_TRUE(waiter->lease && waiter->lease->holds());
  }
}

TEST(ReservationRoom, EveryTotalThatPassesCanBeFilled) {
  for (const std::size_t note_bytes : {std::size_t{0}, std::size_t{100}, kNoteBytesMax}) {
    Reservation wanted{.key = "pipeline-100",
                       .mode = Mode::semaphore,
                       .capacity = kReservationsMax + 1,
                       .since = kWallTimeMax,
                       .until = kWallTimeMax,
                       .who = "runner@host pid 1234 reserve",
                       .note = std::string(note_bytes, 'n')};
    const auto refused = check_reservation_room(wanted);
    ASSERT_FALSE(refused);
    while (!check_reservation_room(wanted)) {
      --wanted.capacity;
    }
    EXPECT_THAT(refused.error().text, HasSubstr("--of " + std::to_string(wanted.capacity) + ' '));
    Record record{.count = 1, .op = OpId{"op"}, .capacity = wanted.capacity};
    record.holders.push_back({.token = FencingToken{1},
                              .client = ClientId{"client"},
                              .op = OpId{"op"},
                              .mode = Mode::semaphore,
                              .terms = {30s, 0s, 3s, 1000},
                              .who = std::string(kWhoBytesMax, 'w')});
    for (std::uint32_t number = 0; number < wanted.capacity; ++number) {
      wanted.key = "pipeline-" + std::to_string(100 + number);
      const Change change = reserve(record, wanted, FencingToken{1}, {.op = OpId{"next"}});
      ASSERT_TRUE(change.next) << number;
      record = *change.next;
    }
  }
}

TEST(ShortenedWho, LeavesNoPartialPid) {
  const std::string who = "ann@web1 pid 4170 job";
  EXPECT_EQ(shortened_who(who, 100), who);
  EXPECT_EQ(shortened_who(who, 21), "ann@web1 pid 4170");
  EXPECT_EQ(shortened_who(who, 20), "ann@web1");
}

}  // namespace
}  // namespace dexlock::sim::semaphore_room_test
