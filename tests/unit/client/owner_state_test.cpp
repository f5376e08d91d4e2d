#include "client/host/owner_state.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <string>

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

}  // namespace
}  // namespace dexlock::owner_state_test
