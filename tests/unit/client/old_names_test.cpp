// A program that was written with the old names of public types.
#include <gtest/gtest.h>

#include "dexlock/inspection.hpp"

namespace dexlock::old_names_test {

// As the linker finds them for a program that was built then.
std::size_t then_reachable(const ServersStatus&) __asm__("_ZNK7dexlock12ServersSight9reachableEv");
std::size_t then_voting(const ServersStatus&) __asm__("_ZNK7dexlock12ServersSight6votingEv");
bool then_majority(const ServersStatus&) __asm__("_ZNK7dexlock12ServersSight12has_majorityEv");
std::string then_verdict(const ServersStatus&) __asm__(
    "_ZNK7dexlock12ServersSight7verdictB5cxx11Ev");
std::string then_lapse(const HolderStatus&) __asm__("_ZNK7dexlock11HolderSight5lapseB5cxx11Ev");

namespace {

TEST(OldNames, AProgramThatUsesThemCompilesAndSeesTheSame) {
  ServersSight servers{.majority = 2};
  servers.servers = {ServerSight{.name = "a", .reachable = true, .votes = true},
                     ServerSight{.name = "b", .reachable = true, .votes = true}};
  const HolderSight holder{.token = 7, .who = "me"};
  const LockSight lock{.name = "job",
                       .holders = {holder},
                       .waiters = {WaiterSight{.number = 1}},
                       .last = LastHolderSight{.token = 6}};
  const LocksSight locks{.servers = servers, .locks = {lock}};
  const OneLockSight one{.servers = servers, .lock = lock};
  const HistorySight history{.servers = servers, .holds = {HoldSight{.token = 6}}};
  const OwnHoldSight own{.token = 7};
  EXPECT_TRUE(locks.servers.has_majority());
  EXPECT_EQ(one.lock.holders.front().token, own.token);
  EXPECT_EQ(history.holds.front().token, locks.locks.front().last->token);
}

TEST(OldNames, AProgramThatWasLinkedWithThemFindsItsFunctions) {
  ServersStatus servers{.group = "g", .majority = 2};
  servers.servers = {ServerStatus{.name = "a", .reachable = true, .votes = true},
                     ServerStatus{.name = "b", .reachable = true}};
  EXPECT_EQ(then_reachable(servers), 2U);
  EXPECT_EQ(then_voting(servers), 1U);
  EXPECT_FALSE(then_majority(servers));
  EXPECT_EQ(then_verdict(servers), servers.verdict());
  const HolderStatus holder{.unchanged = std::chrono::seconds(9), .lapsed = true};
  EXPECT_EQ(then_lapse(holder), holder.lapse());
}

}  // namespace
}  // namespace dexlock::old_names_test
