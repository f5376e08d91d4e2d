#include "protocol/paxos/abandonment.hpp"

#include <gtest/gtest.h>

#include "protocol/paxos/successor.hpp"
#include "protocol/record/change.hpp"
#include "protocol/record/record.hpp"

namespace dexlock::abandonment_test {
namespace {

const Group kPresent{.id = "g", .epoch = Epoch{1}, .members = {"aa", "bb", "cc"}};
const Group kDecided{
    .id = "g", .epoch = Epoch{2}, .members = {"dd"}, .addresses = {"d"}, .before = {"a", "b", "c"}};

TEST(Abandonment, AServerEntersEitherTheDecidedChangeOrItsReplacement) {
  const Group replacement = replacement_for(kDecided, kPresent, {"a", "b", "c"});
  EXPECT_EQ(replacement.members, kPresent.members);
  EXPECT_TRUE(may_enter(kPresent, kDecided));
  EXPECT_TRUE(may_enter(kPresent, replacement));
  EXPECT_FALSE(may_enter(replacement, kDecided));
  EXPECT_FALSE(may_enter(kDecided, replacement));
}

TEST(Abandonment, HostsWithOtherNamesForTheServersAgreeOnTheReplacement) {
  const Group first = replacement_for(kDecided, kPresent, {"a", "b", "c"});
  const Group second = replacement_for(kDecided, kPresent, {"x", "y", "z"});
  EXPECT_TRUE(same_change(first, second));
  const Record decided = *decide_successor({}, kDecided, Epoch{1}, OpId{"one"}).next;
  const Record replaced = *replace_successor(decided, first, Epoch{1}, OpId{"two"}).next;
  EXPECT_EQ(parse_successor(replaced.data), first);
  EXPECT_EQ(replace_successor(replaced, second, Epoch{1}, OpId{"three"}).next, replaced);
  EXPECT_EQ(decide_successor(replaced, kDecided, Epoch{1}, OpId{"four"}).next, replaced);
  EXPECT_FALSE(replace_successor(decided, first, Epoch{2}, OpId{"five"}).next);
}

}  // namespace
}  // namespace dexlock::abandonment_test
