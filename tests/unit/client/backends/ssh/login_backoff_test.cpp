#include "client/backends/ssh/login_backoff.hpp"

#include <gtest/gtest.h>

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

}  // namespace
}  // namespace dexlock::login_backoff_test
