// How a client finds the root's generation, and how long it then waits.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>

#include "client/backends/cas/rules/origin.hpp"
#include "client/backends/cas/rules/root_watch.hpp"

namespace dexlock::lineage_test {
namespace {

using namespace std::chrono_literals;
using SpanState = SpansInUse::State;

const CasLineage kLineage{.timeline = 1, .system = "7412", .database = 100, .table = 200};

class LocateRoot : public ::testing::Test {
 protected:
  LocateRoot() { stored = visit(); }

  // Stores the origin as a client would, and returns the root that the client would store next.
  CasRoot visit() {
    const LocatedRoot located = locate_root(stored, seen, 9s).value();
    if (located.new_origin) {
      seen.origin_version += 'v';
      seen.origin_text = origin_text(*located.new_origin);
    }
    return located.root;
  }

  CasRoot stored{.incarnation = "i", .lineage = kLineage, .longest = 5min};
  CasRead seen{.lineage = kLineage, .database_name = "61", .has_original_database = true};
};

TEST_F(LocateRoot, AnUnchangedTableNeedsNoWrite) {
  EXPECT_EQ(visit(), stored);
  EXPECT_EQ(seen.origin_version, "v");
}

TEST_F(LocateRoot, APromotionKeepsTheAncestry) {
  seen.lineage.timeline = 3;
  const CasRoot root = visit();
  EXPECT_EQ(root.generation, 3U);
  EXPECT_FALSE(root.settled);
  EXPECT_EQ(root.ancestry, (RootAncestry{.promoted_since = 1, .waited = 3}));
}

TEST_F(LocateRoot, ARestoreCountsOnceEvenIfOnlyTheOriginWasStored) {
  seen.lineage.table = 201;
  const CasRoot first = visit();
  EXPECT_EQ(first.generation, 2U);
  EXPECT_FALSE(first.settled);
  EXPECT_EQ(first.ancestry, (RootAncestry{2, 2, 9s}));
  EXPECT_EQ(visit(), first);
  stored = first;
  EXPECT_EQ(visit(), first);
}

TEST_F(LocateRoot, AnotherDatabaseIsARestoreOnlyIfTheOriginalIsGone) {
  seen.lineage.database = 101;
  EXPECT_TRUE(visit().settled);
  seen.lineage.database = 102;
  seen.has_original_database = false;
  EXPECT_FALSE(visit().settled);
}

TEST_F(LocateRoot, NoHolderContinuesAfterAnythingButAPromotion) {
  const CasRead before = seen;
  for (const CasLineage& lineage : {CasLineage{2, "other", 100, 200}, {2, "7412", 100, 201}}) {
    seen = before;
    seen.lineage = lineage;
    const CasRoot root = visit();
    EXPECT_FALSE(root.settled);
    EXPECT_EQ(root.ancestry.promoted_since, root.generation);
  }
  seen = before;
  stored = after_restore(stored, 0);
  EXPECT_EQ(visit().ancestry.promoted_since, stored.generation);
}

TEST_F(LocateRoot, RefusesAnUnreadableOrigin) {
  seen.origin_text = "dex-lock-origin-2";
  EXPECT_FALSE(locate_root(stored, seen, 9s));
}

Instant at(Nanoseconds time) { return {time, time}; }

class RootWatching : public ::testing::Test {
 protected:
  // The read of the old root begins at zero, and takes five seconds.
  [[nodiscard]] std::int64_t minutes_to_wait(const CasRoot& next, Nanoseconds seen_at) const {
    RootWatch watch;
    watch.saw(root, at(0s), at(5s));
    watch.saw(next, at(5s), at(seen_at));
    return watch.wait_left(next, at(seen_at)) / 1min;
  }

  [[nodiscard]] CasRoot on_timeline(std::uint32_t timeline) const {
    CasLineage lineage = kLineage;
    lineage.timeline = timeline;
    return root_for(root, lineage);
  }

  CasRoot root{.incarnation = "i",
               .lineage = kLineage,
               .longest = 5min,
               .upgrade = "upgraded",
               .spans = SpansInUse{.longest = 1min, .state = SpanState::fixed}};
};

TEST_F(RootWatching, OnlyARecentWitnessOfTheNextTimelineWaitsLess) {
  EXPECT_EQ(minutes_to_wait(on_timeline(2), 50s), 1);
  EXPECT_EQ(minutes_to_wait(on_timeline(2), kAnnouncementTime), 5);
  EXPECT_EQ(minutes_to_wait(on_timeline(3), 50s), 5);
  EXPECT_EQ(minutes_to_wait(after_restore(root, 0), 50s), 5);
  EXPECT_EQ(minutes_to_wait(after_restore(on_timeline(2), 0), 50s), 5);
}

TEST_F(RootWatching, AWitnessReliesOnlyOnTheFixedAndSettledRootThatItRead) {
  CasRoot outdated = on_timeline(2);
  outdated.spans->longest = 1s;
  EXPECT_EQ(minutes_to_wait(outdated, 50s), 1);
  root.spans->state = SpanState::growing;
  EXPECT_EQ(minutes_to_wait(outdated, 50s), 5);
  root.spans->state = SpanState::fixed;
  root = on_timeline(2);
  EXPECT_EQ(minutes_to_wait(on_timeline(3), 50s), 5);
}

TEST_F(RootWatching, AnAnnouncementCountsFromTheFirstSightOfItsId) {
  RootWatch watch;
  const auto span_at = [&](Nanoseconds now) {
    watch.saw(root, at(now), at(now));
    return watch.with_due_changes(root, at(now), 0s).spans->longest;
  };
  root = with_span(with_span(root, 3min, "one", 0s), 2min, "two", 0s);
  EXPECT_EQ(span_at(100s), 1min);
  EXPECT_EQ(span_at(100s + kAnnouncementTime), 1min);
  EXPECT_EQ(span_at(170s), 3min);
  root.spans->announcement = "three";
  EXPECT_EQ(span_at(180s), 1min);
  watch.recall("one", at(100s));
  EXPECT_EQ(span_at(180s), 1min);
  watch.recall("three", at(100s));
  EXPECT_EQ(span_at(180s), 3min);
}

TEST_F(RootWatching, OnlyALongRunningClientFixesSpansThatHaveStoppedRising) {
  root.spans->state = SpanState::growing;
  RootWatch watch;
  watch.saw(root, at(0s), at(0s));
  const auto state = [&](Nanoseconds age, std::chrono::milliseconds wall_time) {
    return watch.with_due_changes(root, at(age), wall_time).spans->state;
  };
  EXPECT_EQ(state(kWitnessAge, kSpansSettleTime), SpanState::fixed);
  EXPECT_EQ(state(kWitnessAge - 1s, kSpansSettleTime), SpanState::growing);
  EXPECT_EQ(state(kWitnessAge, kSpansSettleTime - 1s), SpanState::growing);
  root.upgrade = "unfinished";
  EXPECT_EQ(state(kWitnessAge, kSpansSettleTime), SpanState::growing);
}

}  // namespace
}  // namespace dexlock::lineage_test
