#include "client/backends/ssh/login_backoff.hpp"

#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>
#include <thread>

#include "client/backends/ssh/ssh_command.hpp"

namespace dexlock::login_backoff_test {
namespace {

using Kind = LoginBackoff::Decision::Kind;

constexpr std::string_view kRefusal = "locks@host: Permission denied (publickey).";

// sshd charges 5 s for each refusal, and bans a host that owes more than 15 s.
TEST(LoginBackoffTest, ALastChancePausesOnlyForAsLongAsTheCharge) {
  LoginBackoff backoff({});
  backoff.failed(kRefusal);
  backoff.failed(kRefusal);
  EXPECT_EQ(backoff.decide().pause, std::chrono::seconds(20));
  EXPECT_EQ(backoff.decide(true).kind, Kind::paused);
  EXPECT_EQ(backoff.decide(true).pause, std::chrono::seconds(5));
}

TEST(LoginBackoffTest, OnlyAKeyThatWasWrittenSinceTheRefusedLoginEndsThePause) {
  const auto key =
      std::filesystem::path(::testing::TempDir()) / ("key" + std::to_string(::getpid()));
  std::ofstream(key) << "key";
  const auto clock = std::filesystem::file_time_type::clock::now;
  LoginBackoff backoff({}, {"missing", key});
  ASSERT_EQ(backoff.decide().kind, Kind::proceed);
  // Logins are timed in whole milliseconds, so the key is written well inside this login.
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  const auto during_login = clock();
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  backoff.failed(kRefusal);
  const auto decide_with = [&](std::filesystem::file_time_type written) {
    std::filesystem::last_write_time(key, written);
    return backoff.decide().kind;
  };
  EXPECT_EQ(decide_with(clock() - std::chrono::hours(1)), Kind::paused);
  EXPECT_EQ(decide_with(clock() + std::chrono::hours(1)), Kind::paused);
  EXPECT_EQ(decide_with(during_login), Kind::proceed);
  backoff.failed(kRefusal);
  EXPECT_EQ(backoff.decide().kind, Kind::paused);
  backoff.failed(kRefusal);
  EXPECT_EQ(decide_with(clock()), Kind::paused);  // A fourth refusal would cause a ban.
  std::filesystem::remove(key);
}

TEST(LoginBackoffTest, FindsTheKeysInTheOptions) {
  EXPECT_EQ(key_files({"-i", "/a", "-v", "-i/b", "-o", "User=c"}),
            (std::vector<std::filesystem::path>{"/a", "/b"}));
}

}  // namespace
}  // namespace dexlock::login_backoff_test
