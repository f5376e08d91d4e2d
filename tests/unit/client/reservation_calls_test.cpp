// The public calls for reservations and outcomes, on three native servers.
#include <gtest/gtest.h>

#include <future>
#include <stop_token>

#include "dexlock/job.hpp"
#include "dexlock/outcome.hpp"
#include "dexlock/reservation.hpp"
#include "served_place.hpp"

namespace dexlock::reservation_calls_test {
namespace {

using namespace std::chrono_literals;
using Keys = std::vector<std::string>;

constexpr auto kPatience = 60s;

template <class Value>
std::optional<Errc> error_in(const Result<Value>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

Keys keys_in(const Result<std::vector<LockReservation>>& reservations) {
  Keys keys;
  for (const LockReservation& one : reservations.value()) {
    keys.push_back(one.key);
  }
  return keys;
}

struct ReservationCallsTest : ::testing::Test {
  ServedPlace place;
};

TEST_F(ReservationCallsTest, AReservationAdmitsOnlyItsKey) {
  const auto made =
      reserve_lock({.name = "x", .key = "p1", .duration = 1h, .note = "v4.2"}).value();
  EXPECT_EQ(made.until, made.since + 1h);
  EXPECT_TRUE(reservation_text(made).ends_with(": v4.2")) << reservation_text(made);
  EXPECT_EQ(error_in(Lease::try_acquire({.name = "x"})), Errc::held_by_other);
  EXPECT_EQ(error_in(reserve_lock({.name = "x", .key = "p2", .try_once = true})),
            Errc::held_by_other);
  const auto lease = Lease::acquire({.name = "x", .reservation_key = "p1"}).value();
  EXPECT_EQ(reserve_lock({.name = "x", .key = "p1", .duration = 1min}).value().until, made.until);
  EXPECT_FALSE(unreserve_lock("x", "p2").value());
  EXPECT_EQ(keys_in(list_reservations("x", kPatience)), Keys{"p1"});
  EXPECT_TRUE(unreserve_lock("x", "p1").value());
  EXPECT_TRUE(lease->release(kPatience));
  EXPECT_TRUE(Lease::acquire({.name = "x", .wait = kPatience}));
}

TEST_F(ReservationCallsTest, AllReservationsOfASemaphoreCanBeEnded) {
  const Sharing slot{.mode = Sharing::Mode::permits, .permits = 1, .of = 2};
  ASSERT_TRUE(reserve_lock({.name = "x", .key = "a", .sharing = slot}));
  ASSERT_TRUE(reserve_lock({.name = "x", .key = "b", .sharing = slot}));
  EXPECT_EQ(reserve_lock({.name = "x", .key = "c", .sharing = slot, .any = {"y"}}).value().name,
            "y");
  EXPECT_EQ(keys_in(unreserve_all("x")), (Keys{"a", "b"}));
  EXPECT_EQ(keys_in(list_reservations("x", kPatience)), Keys{});
}

TEST_F(ReservationCallsTest, AStopEndsTheWait) {
  ASSERT_TRUE(reserve_lock({.name = "x", .key = "p1"}));
  std::stop_source stop;
  const auto on_wait = [&stop](const Waiting&) { stop.request_stop(); };
  EXPECT_EQ(
      error_in(reserve_lock({.name = "x", .key = "p2", .on_wait = on_wait}, stop.get_token())),
      Errc::outcome_unknown);
  EXPECT_EQ(keys_in(list_reservations("x", kPatience)), Keys{"p1"});
}

TEST_F(ReservationCallsTest, AnEmptyKeyOrDurationIsRefused) {
  EXPECT_EQ(error_in(reserve_lock({.name = "x"})), Errc::bad_argument);
  EXPECT_EQ(error_in(reserve_lock({.name = "x", .key = "k", .duration = 0s})), Errc::bad_argument);
  EXPECT_EQ(error_in(unreserve_lock("x", "")), Errc::bad_argument);
}

TEST_F(ReservationCallsTest, OnlyTheLatestWaiterFollowsTheHolder) {
  const auto holder = Lease::acquire({.name = "x"}).value();
  const auto deploy = [](std::uint64_t order) {
    return error_in(
        acquire_job({.name = "x", .wait = kPatience}, {.order = order, .latest = true}));
  };
  auto older = std::async(std::launch::async, deploy, std::uint64_t{1});
  auto newer = std::async(std::launch::async, deploy, std::uint64_t{2});
  EXPECT_EQ(older.get(), Errc::superseded);
  EXPECT_TRUE(holder->release(kPatience));
  EXPECT_EQ(newer.get(), std::nullopt);
}

TEST_F(ReservationCallsTest, AFailedJobKeepsTheTimeOfTheLastSuccess) {
  const std::chrono::system_clock::time_point started(500'000h);
  const auto run = [](const JobOutcome& outcome) {
    const auto lease = Lease::acquire({.name = "x"}).value();
    note_outcome(*lease, outcome);
    EXPECT_TRUE(lease->release(kPatience));
    return last_job("x", kPatience).value().value_or(LastJob{});
  };
  EXPECT_EQ(run({.succeeded = true, .started = started, .duration = 5s}).last_success,
            started + 5s);
  const LastJob failed = run({.exit_status = 3, .started = started + 1h});
  EXPECT_EQ(failed.token, 2U);
  EXPECT_EQ(failed.outcome.exit_status, 3);
  EXPECT_FALSE(failed.outcome.host.empty());
  EXPECT_EQ(failed.last_success, started + 5s);
  EXPECT_FALSE(last_job("unused", kPatience).value().has_value());
}

}  // namespace
}  // namespace dexlock::reservation_calls_test
