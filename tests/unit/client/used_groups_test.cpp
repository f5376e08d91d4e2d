#include "client/host/used_groups.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <string>
#include <vector>

#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "client/config/config.hpp"
#include "client/config/remembered_servers.hpp"
#include "scratch_directory.hpp"

namespace dexlock::used_groups_test {
namespace {

using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::IsEmpty;

class UsedGroupsTest : public ::testing::Test {
 protected:
  HostMemory use_list(const std::string& list, const Group& group) const {
    Config config;
    config.servers = *parse_servers("list", list);
    HostMemory memory = memory_of_servers(paths_.state_dir, config);
    EXPECT_TRUE(memory.remember_group(group));
    return memory;
  }

  ScratchDirectory scratch_;
  LocalPaths paths_{.state_dir = scratch_.path() / "state", .store_dir = scratch_.path() / "store"};
};

TEST_F(UsedGroupsTest, ListsEachGroupOnceWithTheMostRecentlyUsedFirst) {
  EXPECT_THAT(other_groups(paths_), IsEmpty());
  const HostMemory first = use_list("a b c", {.id = "g1"});
  use_list("a b x", {.id = "g1"});
  use_list("dir:" + paths_.store_dir.native(), {.id = "g2"});
  for (const auto& file : std::filesystem::directory_iterator(paths_.state_dir / "groups")) {
    std::filesystem::last_write_time(file, file.last_write_time() - std::chrono::hours(1));
  }
  first.remember_token("job", {.group = "g1", .token = FencingToken{1}});
  const auto groups = other_groups(paths_);
  ASSERT_THAT(groups, ElementsAre(Field(&UsedGroup::id, "g1"), Field(&UsedGroup::id, "g2")));
  EXPECT_THAT(groups[0].servers, ElementsAre("a", "b", "c"));
  EXPECT_FALSE(groups[0].is_local);
  EXPECT_TRUE(groups[1].is_local);
  EXPECT_THAT(other_groups(paths_, "g1"), ElementsAre(Field(&UsedGroup::id, "g2")));
}

TEST_F(UsedGroupsTest, RecognizesTheLocalStoreWithoutASavedList) {
  use_list("dir:" + paths_.store_dir.native(), {.id = "g1"});
  std::filesystem::remove(paths_.state_dir / "groups" / "g1.servers");
  EXPECT_TRUE(other_groups(paths_).at(0).is_local);
}

TEST_F(UsedGroupsTest, AMembershipChangeUpdatesTheList) {
  use_list("dir:" + paths_.store_dir.native(), {.id = "g1"});
  use_list("c b a", {.id = "g1", .epoch = Epoch{2}, .addresses = {"a", "b", "c"}});
  EXPECT_THAT(other_groups(paths_).at(0).servers, ElementsAre("a", "b", "c"));
}

TEST_F(UsedGroupsTest, AGroupThatHasMovedIsLeftOutUntilItsLocksReturn) {
  use_list("a", {.id = "g1"});
  use_list("b", {.id = "g2"});
  ASSERT_TRUE(note_group_moved(paths_, "g1", "g2"));
  EXPECT_THAT(other_groups(paths_), ElementsAre(Field(&UsedGroup::id, "g2")));
  ASSERT_TRUE(note_group_moved(paths_, "g2", "g1"));
  EXPECT_THAT(other_groups(paths_), ElementsAre(Field(&UsedGroup::id, "g1")));
}

}  // namespace
}  // namespace dexlock::used_groups_test
