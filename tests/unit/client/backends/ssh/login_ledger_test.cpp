#include "client/backends/ssh/login_ledger.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>

#include "client/backends/ssh/ssh_command.hpp"
#include "client/backends/ssh/ssh_settings.hpp"
#include "client/host/state_file.hpp"
#include "os/platform/clock.hpp"

namespace dexlock::login_ledger_test {
namespace {

namespace fs = std::filesystem;
using Kind = LoginDecision::Kind;

constexpr std::string_view kRefusal =
    "A \"banner\" \\\nlocks@host: Permission denied (publickey).\n";

class LoginLedgerTest : public ::testing::Test {
 protected:
  void SetUp() override { fs::create_directories(directory); }
  void TearDown() override { fs::remove_all(directory); }

  // Each call stands for another process.
  LoginDecision ask(UniqueFd& report) {
    return LoginLedger(file, {"missing", key})
        .request({.limit = std::chrono::seconds(10)}, {.was_refused = true}, report);
  }

  fs::path directory = fs::path(::testing::TempDir()) / ("ledger" + std::to_string(::getpid()));
  fs::path file = directory / "server";
  fs::path key = directory / "key";
  UniqueFd first;
  UniqueFd second;
};

TEST_F(LoginLedgerTest, AnotherProcessWaitsForALoginAndLearnsOfItsRefusal) {
  ASSERT_EQ(ask(first).kind, Kind::proceed);
  EXPECT_EQ(ask(second).kind, Kind::wait);
  report_login(first, kRefusal);
  EXPECT_EQ(ask(second).kind, Kind::paused);
  EXPECT_EQ(ask(second).error_text, kRefusal);
}

TEST_F(LoginLedgerTest, AnotherProcessKeepsTheCredentialsThatWereAccepted) {
  LoginLedger(file, {}).record({.credentials = "a"}, kLoggedInReport);
  LoginLedger(file, {}).record({.credentials = "b"}, kLoggedInReport);
  ASSERT_EQ(ask(first).kind, Kind::proceed);
  EXPECT_THAT(read_state_file(file).value_or(""),
              ::testing::ContainsRegex("\naccepted - 0 0 0 [1-9][0-9]* \"a\""
                                       "\naccepted - 0 0 0 [1-9][0-9]* \"b\"\n$"));
}

TEST_F(LoginLedgerTest, ALoginThatWasKilledCountsAsFailed) {
  for (int login = 0; login < 3; ++login) {
    ASSERT_EQ(ask(first).kind, Kind::proceed);
    first.reset();
  }
  EXPECT_EQ(ask(first).kind, Kind::wait);
}

TEST_F(LoginLedgerTest, AKeyFromThePastOrTheFutureDoesNotEndThePause) {
  std::ofstream(key) << "key";
  ASSERT_EQ(ask(first).kind, Kind::proceed);
  report_login(first, kRefusal);
  for (const int hours : {-1, 1}) {
    fs::last_write_time(key, fs::file_time_type::clock::now() + std::chrono::hours(hours));
    EXPECT_EQ(ask(first).kind, Kind::paused);
  }
}

TEST_F(LoginLedgerTest, AKeyThatIsWrittenDuringARefusedLoginEndsThePause) {
  const LoginTime began = std::chrono::floor<LoginTime>(now().boot) - std::chrono::seconds(10);
  std::ofstream(key) << "key";
  fs::last_write_time(key, fs::file_time_type::clock::now() - std::chrono::seconds(5));
  LoginLedger(file, {}).record({.began = began}, kRefusal);
  ASSERT_EQ(ask(first).kind, Kind::proceed);
  report_login(first, kRefusal);
  EXPECT_EQ(ask(first).kind, Kind::paused);
}

TEST_F(LoginLedgerTest, ADamagedFileDoesNotPreventALogin) {
  for (const char* text : {"", "x", "0 1 5 9000000000000000 0 0 0\n", "0 0 0 0 0 0 0\npending a"}) {
    ASSERT_TRUE(write_state_file(file, text));
    EXPECT_EQ(ask(first).kind, Kind::proceed) << text;
  }
}

TEST_F(LoginLedgerTest, WithoutFilesItKnowsItsOwnLogins) {
  std::ofstream(key) << "This is not a directory.";
  for (const fs::path& path : {fs::path(), key / "ssh" / "server"}) {
    LoginLedger ledger(path, {});
    ASSERT_EQ(ledger.request({}, {.was_refused = true}, first).kind, Kind::proceed);
    ASSERT_LT(first.get(), 0);
    ledger.record({}, kRefusal);
    EXPECT_EQ(ledger.request({}, {.was_refused = true}, first).kind, Kind::paused);
  }
}

TEST(LoginReport, GivesTheOutcome) {
  using enum LoginOutcome;
  for (const auto& [text, outcome] : std::initializer_list<std::pair<const char*, LoginOutcome>>{
           {"", interrupted},
           {"failed\n", failed},
           {"not started\n", not_started},
           {"Authenticated to a ([::1]:22) using \"publickey\".\nTimeout, server a", accepted},
           {"Authenticated to jump ([::1]:22)\nb: Permission denied (publickey).",
            credentials_refused},
           {"Host key verification failed.", handshake_refused},
           {"Connection timed out during banner exchange\nConnection to ::1 port 22 timed out",
            unanswered},
           {"Connection to ::1 port 22 timed out", interrupted},
           {"ssh: connect to host a port 22: Connection timed out", unreachable},
           {"ssh: connect to host a port 22: Connection refused", unreachable},
           {"kex_exchange_identification: read: Connection reset by peer", unreachable},
           {"ssh: Could not resolve hostname a", unreachable}}) {
    EXPECT_EQ(login_outcome(text), outcome) << text;
  }
}

TEST(SshOptions, NameKeys) {
  EXPECT_EQ(key_files({"-i", "/a", "-v", "-i/b", "-o", "User=c"}),
            (std::vector<fs::path>{"/a", "/b"}));
}

SshSettings settings_with(std::initializer_list<std::string_view> lines) {
  SshSettings settings;
  for (const std::string_view line : lines) {
    settings.add_line(line);
  }
  return settings;
}

TEST(SshSettingsTest, RelativePathsAndVariablesDependOnTheCaller) {
  for (const char* line :
       {"identityfile key", "controlpath master", "identityagent agent", "revokedhostkeys revoked",
        "userknownhostsfile /a b", "identityfile /${KEY}", "pkcs11provider ./a.so",
        "knownhostscommand /bin/cat hosts", "knownhostscommand /bin/keys --from=hosts"}) {
    EXPECT_TRUE(settings_with({"hostname a", line}).depends_on_caller()) << line;
  }
  for (const char* line :
       {"identityfile /my key", "identityfile %d/key", "securitykeyprovider $SSH_SK_PROVIDER",
        "identityfile none", "identityagent SSH_AUTH_SOCK", "userknownhostsfile /a ~/b",
        "knownhostscommand none", "knownhostscommand /usr/bin/sss_ssh_knownhosts %H"}) {
    EXPECT_FALSE(settings_with({"hostname a", line}).depends_on_caller()) << line;
  }
}

TEST(SshSettingsTest, AnAddressMustNotChangeTheKey) {
  const auto by_name = settings_with({"hostname a", "identityfile /k"});
  EXPECT_TRUE(by_name.differs_only_in_address(
      settings_with({"hostname ::1", "hostkeyalias a", "identityfile /k"})));
  EXPECT_FALSE(by_name.differs_only_in_address(settings_with({"hostname ::1", "identityfile /j"})));
  EXPECT_FALSE(by_name.differs_only_in_address({}));
  const auto by_token = settings_with({"identityfile ~/.ssh/%h"});
  EXPECT_FALSE(by_token.differs_only_in_address(by_token));
}

}  // namespace
}  // namespace dexlock::login_ledger_test
