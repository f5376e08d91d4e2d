#include "client/backends/ssh/rules/multiplexer.hpp"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace dexlock::multiplexer_test {
namespace {

using Lines = std::vector<std::string>;

Multiplexer::Write into(Lines& lines) {
  return [&lines](const std::string& line) { lines.push_back(line); };
}

struct Shared {
  explicit Shared(bool is_shell) : lines(is_shell, into(sent)) {}

  // Returns the number of requests that have reached the server.
  std::size_t flood(const std::shared_ptr<Multiplexer::Client>& client) {
    for (int number = 1; number <= 200; ++number) {
      lines.on_request(client, std::to_string(number) + " G w flood");
    }
    return std::exchange(sent, {}).size();
  }

  Lines sent, to_ann, to_bob;
  Multiplexer lines;
  std::shared_ptr<Multiplexer::Client> ann = lines.join(into(to_ann));
  std::shared_ptr<Multiplexer::Client> bob = lines.join(into(to_bob));
};

TEST(Multiplexer, EachClientGetsItsOwnRepliesUnderItsOwnNumbers) {
  Shared shell(true);
  shell.lines.on_request(shell.ann, "7 G w a");
  shell.lines.on_request(shell.bob, "7 K w");
  EXPECT_EQ(shell.sent, Lines({"1 G w a", "2 K w"}));
  for (const char* reply : {"2 k x", "1 -", "2 .", "0 \"wake\" c"}) {
    EXPECT_TRUE(shell.lines.on_reply(reply)) << reply;
  }
  EXPECT_EQ(shell.to_ann, Lines({"7 -", "0 \"wake\" c"}));
  EXPECT_EQ(shell.to_bob, Lines({"7 k x", "7 .", "0 \"wake\" c"}));
  EXPECT_FALSE(shell.lines.awaits_reply());
  EXPECT_FALSE(shell.lines.on_reply("2 ."));
  EXPECT_FALSE(shell.lines.on_reply("Welcome"));
}

TEST(Multiplexer, APartOfTheShellProgramIsSentOnce) {
  Shared shell(true);
  shell.lines.on_request(shell.ann, "1 P f() { :; };");
  shell.lines.on_request(shell.bob, "1 P f() { :; };");
  EXPECT_EQ(shell.sent, Lines({"1 P f() { :; };", "2 N"}));
}

TEST(Multiplexer, AFloodDelaysNoHeartbeatAndTakesTurnsWithOtherRequests) {
  Shared shell(true);
  ASSERT_LT(shell.flood(shell.ann), 100U);
  shell.lines.on_request(shell.bob, "1 H w b 1.c.0 1");
  ASSERT_EQ(shell.sent.size(), 1U);
  shell.lines.on_request(shell.bob, "2 G w b");
  for (const char* reply : {"1 -", "2 -", "3 -"}) {
    ASSERT_TRUE(shell.lines.on_reply(reply));
  }
  ASSERT_EQ(shell.sent.size(), 3U);
  EXPECT_TRUE(shell.sent.back().ends_with(" G w b"));
}

TEST(Multiplexer, TheRequestsOfAClientThatHasLeftAreStillSent) {
  Shared shell(true);
  const std::size_t first = shell.flood(shell.ann);
  shell.lines.leave(shell.ann);
  for (int number = 1; number <= 200; ++number) {
    ASSERT_TRUE(shell.lines.on_reply(std::to_string(number) + " -"));
  }
  EXPECT_EQ(first + shell.sent.size(), 200U);
  EXPECT_TRUE(shell.to_ann.empty());
}

TEST(Multiplexer, AWatchLastsUntilItsOwnClientEndsItOrLeaves) {
  Shared native(false);
  native.lines.on_request(native.ann, "5 brief watch w a ann");
  native.lines.on_request(native.bob, "5 brief watch w a bob");
  native.lines.on_request(native.bob, "6 unwatch 1");
  native.lines.on_request(native.bob, "7 unwatch 5");
  for (const char* reply : {"1 state", "1 state", "3 pong", "4 pong"}) {
    EXPECT_TRUE(native.lines.on_reply(reply)) << reply;
  }
  EXPECT_FALSE(native.lines.on_reply("2 state"));
  EXPECT_EQ(native.to_ann, Lines({"5 state", "5 state"}));
  native.lines.leave(native.ann);
  EXPECT_EQ(Lines(native.sent.begin() + 2, native.sent.end()),
            Lines({"3 ping", "4 unwatch 2", "5 unwatch 1"}));
  EXPECT_TRUE(native.lines.on_reply("5 pong"));
  EXPECT_FALSE(native.lines.awaits_reply());
}

}  // namespace
}  // namespace dexlock::multiplexer_test
