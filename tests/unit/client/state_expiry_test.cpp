#include "client/host/state_expiry.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include "client/host/host_memory.hpp"
#include "client/host/owner_state.hpp"
#include "scratch_directory.hpp"

namespace dexlock::state_expiry_test {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using std::chrono::days;

constexpr ExpiryLimits kLimits{.idle = 20, .observed = 50};

// The test writes the files as an older version would, and dates them by its own clocks.
class StateExpiryTest : public ::testing::Test {
 protected:
  void pass(Nanoseconds time) {
    now.wall += time;
    now.boot += time;
  }

  void put(const fs::path& file, const std::string& content,
           const std::string& boot = system_host_state().boot_id()) const {
    fs::create_directories((dir / file).parent_path());
    std::ofstream(dir / file) << "dex-lock-state 1 " << boot << '\n' << content << "end\n";
    fs::last_write_time(dir / file, now.wall);
  }

  [[nodiscard]] std::string observation() const {
    return seen_text({.group = "g",
                      .sights = {{GrantId{FencingToken{1}, OpId{"op"}},
                                  "server",
                                  {0, BootId{"boot"}, Instant{now.boot, now.boot}}}}});
  }

  OwnerState put_owner(const std::string& lock, const std::string& owner, Saved saved = {}) const {
    OwnerState state(dir, lock, owner);
    saved.client = ClientId{"c1"};
    EXPECT_TRUE(state.save(saved));
    fs::last_write_time(dir / "owners" / lock / owner, now.wall);
    return state;
  }

  [[nodiscard]] Saved holding() const {
    return {.token = FencingToken{1}, .start = {now.boot, now.boot}, .lease = days(20)};
  }

  // This leaves the files of `get-lock` and `release-lock`.
  void write_name(bool is_busy = false) {
    pass(1s);
    const std::string lock = "n" + std::to_string(++names);
    put("seen/" + lock, is_busy ? observation() : seen_text({.group = "g"}));
    put_owner(lock, "pid-script");
  }

  void use_names(int number, bool is_busy = false) {
    for (int at = 0; at < number; ++at) {
      write_name(is_busy);
      expire_after_write(dir, true, now, kLimits);
    }
  }

  void run_steps(int number) {
    for (int at = 0; at < number; ++at) {
      pass(1min);
      expire_after_write(dir, false, now, kLimits);
    }
  }

  [[nodiscard]] long count(const char* directory) const {
    return std::distance(fs::directory_iterator(dir / directory), fs::directory_iterator());
  }
  [[nodiscard]] bool has(const std::string& file) const { return fs::exists(dir / file); }

  ScratchDirectory scratch;
  const fs::path dir = scratch.path();
  FileMoment now{fs::file_time_type::clock::now(), 1h};
  int names = 0;
};

TEST_F(StateExpiryTest, BoundsTheFilesOfFreeLocksAndKeepsTheNewest) {
  for (int round = 0; round < 30; ++round) {
    use_names(10);
    for (const char* directory : {"seen", "owners"}) {
      EXPECT_LE(count(directory), 2 * kLimits.idle + 16) << directory;
    }
  }
  for (int name = names - 10; name <= names; ++name) {
    EXPECT_TRUE(has("seen/n" + std::to_string(name)));
    EXPECT_TRUE(has("owners/n" + std::to_string(name) + "/pid-script"));
  }
}

TEST_F(StateExpiryTest, BoundsTheObservationsOfBusyLocks) {
  use_names(300, true);
  EXPECT_GE(count("seen"), kLimits.observed);
  EXPECT_LE(count("seen"), 2 * kLimits.observed);
}

TEST_F(StateExpiryTest, ShrinksAFullDirectoryInSmallSteps) {
  while (names < 200) {
    write_name();
  }
  pass(days(10));
  for (int step = 0; step < 30; ++step) {
    const long before = count("seen");
    pass(1ms);
    expire_after_write(dir, false, now, kLimits);
    EXPECT_GE(count("seen"), before - 16);
  }
  for (const char* directory : {"seen", "owners"}) {
    EXPECT_LE(count(directory), 2 * kLimits.idle + 16) << directory;
  }
}

TEST_F(StateExpiryTest, KeepsAnObservationThroughOtherNamesAndClockSteps) {
  put("seen/daily", observation());
  pass(days(50));
  use_names(80);
  now.wall += days(400);
  use_names(40);
  now.wall -= days(800);
  use_names(80);
  EXPECT_TRUE(has("seen/daily"));
  EXPECT_LE(count("seen"), 2 * kLimits.idle + 16);
  pass(days(11));
  run_steps(10);
  EXPECT_FALSE(has("seen/daily"));
}

TEST_F(StateExpiryTest, KeepsOwnersThatMayBeListedThroughOtherNamesAndClockSteps) {
  put_owner("held", "env-a", holding());
  put_owner("unsure", "env-a", {.maybe_listed = true});
  put_owner("queued", "env-a", {.place = SavedPlace{1, 1, {now.boot, now.boot}}});
  put("owners/container/env-a", "owner env-a of container\n",
      system_host_state().boot_id() + "-other-namespace");
  pass(days(25));
  use_names(80);
  now.wall += days(400);
  run_steps(10);
  for (const std::string lock : {"held", "unsure", "queued", "container"}) {
    EXPECT_TRUE(has("owners/" + lock + "/env-a")) << lock;
  }
  pass(days(2));
  run_steps(10);
  EXPECT_EQ(count("owners"), 0);
}

TEST_F(StateExpiryTest, ACallKeepsAnotherHolderOfItsLockAfterTheDateWasSet) {
  timespec uptime{};
  ASSERT_EQ(::clock_gettime(CLOCK_BOOTTIME, &uptime), 0);
  now = {now.wall - days(400), std::chrono::seconds(uptime.tv_sec)};
  const OwnerState holder = put_owner("lock", "env-a", holding());
  OwnerState(dir, "lock", "env-b").remove_stale();
  EXPECT_TRUE(holder.is_known());
}

TEST_F(StateExpiryTest, LeavesAnOwnerAloneDuringItsCall) {
  {
    OwnerState calling = put_owner("lock", "env-a");
    ASSERT_TRUE(calling.take_turn(0ms));
    pass(2h);
    run_steps(2);
    EXPECT_TRUE(calling.is_known());
  }
  run_steps(1);
  EXPECT_FALSE(has("owners/lock"));
}

TEST_F(StateExpiryTest, KeepsAnIdleProgramWhileAnotherOneHoldsTheLock) {
  put_owner("lock", "pid-parent", holding());
  const OwnerState child = put_owner("lock", "pid-child");
  use_names(80);
  EXPECT_TRUE(child.is_known());
}

TEST_F(StateExpiryTest, LeavesTheNewDirectoryOfAnOwnerInPlace) {
  fs::create_directories(dir / "owners/lock");
  run_steps(2);
  EXPECT_TRUE(has("owners/lock"));
}

TEST_F(StateExpiryTest, RemovesLeftoversAndFilesOfEarlierBootsDespiteADamagedSchedule) {
  put("seen/a.tmp0123", "");
  put("seen/old", observation(), "earlier -");
  put("owners/a/env-a", "", "earlier -");
  put("holders/killed", "");
  put("expiry", std::string(8'000, '\xff'));
  run_steps(1);
  EXPECT_TRUE(has("seen/a.tmp0123"));
  EXPECT_TRUE(has("holders/killed"));
  pass(days(31));
  run_steps(1);
  for (const char* directory : {"seen", "owners", "holders"}) {
    EXPECT_EQ(count(directory), 0) << directory;
  }
}

TEST_F(StateExpiryTest, RunsWhenAClientSavesItsObservationsAndKeepsTheToken) {
  const HostMemory memory(dir, "servers");
  now.wall -= days(31);
  put("seen/old", seen_text({.group = "g"}));
  memory.remember_token("old", {.group = "g", .token = FencingToken{7}});
  for (const char* lock : {"a", "b", "c"}) {
    memory.remember_seen(lock, parse_seen(observation()).value());
  }
  EXPECT_FALSE(has("seen/old"));
  EXPECT_EQ(memory.seen("old").value().token.token, FencingToken{7});
}

TEST_F(StateExpiryTest, RemovesTheLockFileOfAKilledCallButNotOfARunningOne) {
  OwnerState calling(dir, "lock", "env-a");
  ASSERT_TRUE(calling.take_turn(0ms));
  put("calls/killed", "");
  run_steps(3);
  EXPECT_FALSE(has("calls/killed"));
  EXPECT_FALSE(OwnerState(dir, "lock", "env-a").take_turn(0ms));
}

}  // namespace
}  // namespace dexlock::state_expiry_test
