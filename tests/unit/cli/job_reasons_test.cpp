#include <gtest/gtest.h>

#include "cli/inspect/job_check.hpp"

namespace dexlock::job_reasons_test {
namespace {

std::string words(const LockStatus& lock) {
  std::string text;
  for (const JobReason& reason : job_reasons(lock, {})) {
    text += (text.empty() ? "" : " ") + reason.word;
  }
  return text;
}

TEST(JobReasons, OnlyTheLatestRunThatEndedCounts) {
  LockStatus lock{.last_run = LastJob{.token = 1}};
  EXPECT_EQ(words(lock), "failed");
  lock.last = LastHolderStatus{.token = 2, .how = "broken"};
  EXPECT_EQ(words(lock), "broken");
  lock.holders = {{.token = 3, .lapsed = true}};
  EXPECT_EQ(words(lock), "crashed");
  // A later run of a shared lock does not evict the dead holder.
  lock.last_run = LastJob{.token = 4, .outcome = {.succeeded = true}};
  EXPECT_EQ(words(lock), "");
}

TEST(JobReasons, AHolderIsOnlyKnownToRunAfterANewHeartbeat) {
  LockStatus lock{.holders = {{.token = 1, .heartbeat = 7}}};
  EXPECT_EQ(words(lock), "held");
  lock.holders[0].has_renewed = true;
  EXPECT_EQ(words(lock), "running");
}

TEST(JobReasons, ListsEveryReasonThatApplies) {
  EXPECT_EQ(words({.closed = "on hold",
                   .holders = {{.token = 2}},
                   .last = LastHolderStatus{.token = 1, .how = "expired"},
                   .reservations = {{.key = "a"}}}),
            "crashed held frozen reserved");
  EXPECT_EQ(words({.closed = "on hold: moving here, from group g"}), "moving");
}

TEST(JobReasons, TheSummaryNamesAFreezeAReservationAndAHolder) {
  const auto brief = [](const LockStatus& lock) { return job_reasons(lock, {}).at(0).brief; };
  EXPECT_EQ(brief({.closed = "on hold: moved the disks"}), "frozen");
  EXPECT_EQ(brief({.reservations = {{.key = "a"}}}), "reserved");
  EXPECT_EQ(brief({.closed = "on hold: moving away, to group g"}), "");
  EXPECT_EQ(brief({.closed = "moved: to group g"}), "");
  EXPECT_EQ(brief({.holders = {{.token = 2, .who = "ann"}}}), "held by ann");
}

TEST(JobReasons, ACrashedFirstRunIsAJobButAServiceIsNot) {
  const LastHolderStatus evicted{.token = 1, .how = "expired"};
  EXPECT_TRUE(JobStates().is_job({.name = "backup", .last = evicted}));
  EXPECT_FALSE(JobStates().is_job({.name = "failover/web", .last = evicted}));
  EXPECT_FALSE(JobStates().is_job({.name = "leader", .holders = {{.token = 2}}, .last = evicted}));
}

}  // namespace
}  // namespace dexlock::job_reasons_test
