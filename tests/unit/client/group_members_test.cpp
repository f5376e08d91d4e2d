#include "client/host/group_members.hpp"

#include <gtest/gtest.h>

#include "scratch_directory.hpp"

namespace dexlock::group_members_test {
namespace {

using Addresses = std::vector<std::string>;

class GroupMembersTest : public ::testing::Test {
 protected:
  [[nodiscard]] GroupMembers members(const Addresses& listed) const {
    return {place_.path() / "groups" / "list", listed, "/etc/dex-lock/lock_servers"};
  }

  ScratchDirectory place_;
  const Group first_{.id = "g1", .members = {"aa", "bb"}};
  const Group later_{
      .id = "g1", .epoch = Epoch{2}, .members = {"aa", "cc"}, .addresses = {"c", "a"}};
};

TEST_F(GroupMembersTest, KnowsTheListThatLedToTheGroup) {
  members({"a", "b"}).note(first_, false);
  EXPECT_EQ(members({"x"}).of("g1"), (Addresses{"a", "b"}));
  EXPECT_FALSE(members({"a", "b"}).of("g2"));
  EXPECT_FALSE(members({"a", "b"}).instead_of_listed());
}

TEST_F(GroupMembersTest, AnOutdatedListIsToldOnce) {
  const GroupMembers known = members({"a", "b"});
  known.note(first_, false);
  EXPECT_FALSE(known.news());
  known.note(later_, true);
  EXPECT_EQ(known.instead_of_listed(), (Addresses{"c", "a"}));
  EXPECT_EQ(known.of("g1"), (Addresses{"c", "a"}));
  const auto news = known.news();
  ASSERT_TRUE(news);
  EXPECT_NE(news->find("update /etc/dex-lock/lock_servers to list: a c"), std::string::npos)
      << *news;
  EXPECT_FALSE(known.news());
  EXPECT_EQ(known.advice(), news);
}

TEST_F(GroupMembersTest, WithoutAPlaceNothingIsKnown) {
  GroupMembers().note(later_, true);
  EXPECT_FALSE(GroupMembers().instead_of_listed());
  EXPECT_FALSE(GroupMembers().news());
}

}  // namespace
}  // namespace dexlock::group_members_test
