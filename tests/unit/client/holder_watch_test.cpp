#include "client/admin/holder_watch.hpp"

#include <gtest/gtest.h>

#include "protocol/record/record.hpp"

namespace dexlock::holder_watch_test {
namespace {

using namespace std::chrono_literals;
using std::chrono::seconds;

constexpr Instant at(std::int64_t both) { return {seconds(both), seconds(both)}; }

const Holder kHolder{.token = {7},
                     .client = {"client"},
                     .op = {"op"},
                     .terms = {.lease = seconds(10), .stop = seconds(5), .drift_ppm = 1000}};

State showing(std::uint32_t beat, const std::string& boot = "boot") {
  return State{.value = Record{.holders = {kHolder}},
               .beats = {{kHolder.token, beat}},
               .boot = BootId{boot}};
}

// The first two of three servers return `states` at `time`. The result applies a second later.
HolderStatus holder_after(SeenLock& seen, const std::vector<State>& states, std::int64_t time) {
  std::vector<ShownState> shown;
  shown.reserve(states.size());
  for (const State& state : states) {
    shown.push_back({.state = state, .server = shown.size(), .at = at(time)});
  }
  LockStatus lock{.holders = {{.token = kHolder.token.value}}};
  compare_heartbeats(lock, shown, seen, {"one", "two", ""}, at(time + 1));
  return lock.holders.front();
}

SeenLock seen_by_two() {
  SeenLock seen;
  holder_after(seen, {showing(4), showing(4)}, 100);
  return seen;
}

TEST(HolderWatch, AHolderLapsesWhenAMajorityHasShownNoChangeForItsWholeLease) {
  SeenLock seen = seen_by_two();
  const HolderStatus holder = holder_after(seen, {showing(4), showing(4)}, 114);
  EXPECT_EQ(holder.unchanged, 15s);
  EXPECT_FALSE(holder.lapsed) << "both clocks may drift";
  EXPECT_TRUE(holder_after(seen, {showing(4), showing(4)}, 115).lapsed);
}

TEST(HolderWatch, OneNewHeartbeatIsASignOfLife) {
  SeenLock seen = seen_by_two();
  const HolderStatus holder = holder_after(seen, {showing(5), showing(4)}, 200);
  EXPECT_EQ(holder.unchanged, 1s);
  EXPECT_FALSE(holder.lapsed);
}

TEST(HolderWatch, TheObservationOfARestartedServerStartsAgain) {
  SeenLock seen = seen_by_two();
  EXPECT_FALSE(holder_after(seen, {showing(4, "next boot"), showing(4)}, 200).lapsed);
}

TEST(HolderWatch, AnUnchangedLockChangesNoSavedState) {
  SeenLock seen = seen_by_two();
  holder_after(seen, {showing(4), showing(4)}, 200);
  EXPECT_EQ(seen_text(seen), seen_text(seen_by_two()));
}

TEST(HolderWatch, OtherSavedStateIsKept) {
  SeenLock seen = seen_by_two();
  seen.round = 9;
  seen.tickets = {{ClientId{"waiter"}, 3, at(90)}};
  seen.sights.push_back({{kHolder.token, kHolder.op}, "three", {4, BootId{"boot"}, at(80)}});
  holder_after(seen, {showing(5)}, 200);
  EXPECT_EQ(seen.round, 9U);
  EXPECT_EQ(seen.tickets.size(), 1U);
  EXPECT_EQ(seen.sights.size(), 3U) << "that includes a server that is not connected";
}

TEST(HolderWatch, TheSilenceIsTheLongestThatAMajorityReports) {
  LockStatus lock{.holders = {{.timeout = 30s}}};
  const HolderStatus holder = lock.holders.front();
  EXPECT_EQ(reported_silence(lock, holder, {1s, 900s, 2s}, 3), 2s);
  EXPECT_EQ(reported_silence(lock, holder, {900s}, 3), std::nullopt);
  EXPECT_EQ(reported_silence(lock, {.is_stand_in = true}, {900s}, 1), std::nullopt);
  lock.holders.push_back({.timeout = 300s});
  EXPECT_EQ(reported_silence(lock, holder, {60s}, 1), std::nullopt);
  EXPECT_EQ(reported_silence(lock, holder, {900s}, 1), 900s);
}

}  // namespace
}  // namespace dexlock::holder_watch_test
