#include "protocol/paxos/successor.hpp"

#include <gtest/gtest.h>

#include "protocol/record/change.hpp"

namespace dexlock::successor_test {
namespace {

Group next_group() {
  return Group{.id = "g1",
               .epoch = Epoch{3},
               .members = {"aa", "bb"},
               .addresses = {"tls://web1:7411", "ann@web2:2222"},
               .before = {"web1", "web3"}};
}

TEST(Successor, IsReadBackAsItWasWritten) {
  EXPECT_EQ(parse_successor(successor_text(next_group())), next_group());
}

TEST(Successor, NothingElseIsReadAsOne) {
  for (const char* text :
       {"", "g1 3", "g1 1\naa web1\n- web1", "g1 3\naa web1", "g1 3\n- web1",
        "g1 3\nbb web1\naa web2\n- web1", "g1 3\naa\n- web1", "G 3\naa x\n- y"}) {
    EXPECT_FALSE(parse_successor(text)) << text;
  }
}

TEST(Successor, TheFirstOneStands) {
  const Change first = decide_successor({}, next_group(), Epoch{2}, OpId{"one"});
  ASSERT_TRUE(first.next);
  Group other = next_group();
  other.members = {"aa", "cc"};
  const Change second = decide_successor(*first.next, other, Epoch{2}, OpId{"two"});
  ASSERT_TRUE(second.next);
  EXPECT_EQ(parse_successor(second.next->data), next_group());
}

TEST(Successor, OnlyTheNextEpochFollows) {
  for (const unsigned present : {1U, 3U, 4U}) {
    const Change change = decide_successor({}, next_group(), Epoch{present}, OpId{"one"});
    EXPECT_FALSE(change.next);
    EXPECT_EQ(change.declined, Declined::gate_closed);
  }
}

TEST(Successor, AddressesThatNoRecordHoldsAreDeclined) {
  Group next = next_group();
  next.addresses.front() = std::string(kDataBytesMax, 'a');
  EXPECT_EQ(decide_successor({}, next, Epoch{2}, OpId{"one"}).declined, Declined::no_room);
}

}  // namespace
}  // namespace dexlock::successor_test
