#include "client/host/owner_state.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>

#include "client/host/try_flock.hpp"
#include "scratch_directory.hpp"

namespace dexlock::owner_state_test {
namespace {

TEST(OwnerStateTest, ForgetsANameThatHasHeldNothingForAnHour) {
  const ScratchDirectory scratch;
  const auto owner = [&](const std::string& name) {
    return OwnerState(scratch.path(), "lock", "env-1-2-0-" + name);
  };
  owner("idle").forget(ClientId{"c1"});
  Saved held{.client = ClientId{"c2"}};
  held.maybe_listed = true;
  ASSERT_TRUE(owner("working").save(held));
  for (const auto& file : std::filesystem::directory_iterator(scratch.path() / "owners/lock")) {
    std::filesystem::last_write_time(
        file, std::filesystem::file_time_type::clock::now() - std::chrono::hours(2));
  }
  owner("released").forget(ClientId{"c1"});

  owner("next").remove_stale();
  EXPECT_FALSE(owner("idle").is_known());
  EXPECT_TRUE(owner("working").is_known());
  EXPECT_TRUE(owner("released").is_known());
}

class OwnerTurnTest : public ::testing::Test {
 protected:
  [[nodiscard]] OwnerTurn::Files files(int owner) const {
    return OwnerTurn::files_of(scratch.path(), "lock", std::to_string(owner));
  }

  ScratchDirectory scratch;
};

TEST_F(OwnerTurnTest, ExcludesOnlyTheSameOwnerAndRemovesItsFile) {
  int other = 1;
  while (files(other).common != files(0).common) {
    ++other;
  }
  {
    const auto turn = OwnerTurn::try_take(files(0));
    ASSERT_TRUE(turn);
    EXPECT_FALSE(OwnerTurn::try_take(files(0)));
    EXPECT_TRUE(std::filesystem::exists(files(0).own));
    EXPECT_TRUE(OwnerTurn::try_take(files(other)));
  }
  EXPECT_TRUE(std::filesystem::is_empty(scratch.path() / "calls"));
}

TEST_F(OwnerTurnTest, TakesTurnsWithReleasedVersions) {
  const auto file =
      scratch.path() / "turns" / std::to_string(std::hash<std::string>{}("lock/0") % 256);
  {
    const auto turn = OwnerTurn::try_take(files(0));
    ASSERT_TRUE(turn);
    EXPECT_FALSE(TryFlock(file));
  }
  const TryFlock released(file);
  ASSERT_TRUE(released);
  EXPECT_FALSE(OwnerTurn::try_take(files(0)));
}

TEST_F(OwnerTurnTest, StillExcludesOtherCallsIfItCannotCreateItsFile) {
  std::ofstream(scratch.path() / "calls") << "This is not a directory.";
  const auto turn = OwnerTurn::try_take(files(0));
  ASSERT_TRUE(turn);
  std::filesystem::remove(scratch.path() / "calls");
  EXPECT_FALSE(OwnerTurn::try_take(files(0)));
}

}  // namespace
}  // namespace dexlock::owner_state_test
