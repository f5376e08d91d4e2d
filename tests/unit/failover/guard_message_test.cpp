// What supervisor and guard say to each other is read by earlier versions as well.
#include "failover/rules/guard_message.hpp"

#include <gtest/gtest.h>

namespace dexlock::guard_message_test {
namespace {

using namespace std::chrono_literals;

PackageStep stop_of(const std::string& part, std::optional<int> idle) {
  return {.label = "stop of " + part,
          .words = {part, "stop"},
          .settings = {"PART=" + part},
          .limit = 5s,
          .idle = idle};
}

TEST(GuardMessage, AWillIsReadAsItWasWritten) {
  const Will will{.stop = {stop_of("server", 3), stop_of("address", std::nullopt)}, .fence = {}};
  const auto read = read_will(words_in(text_of(words_of(will))));
  ASSERT_TRUE(read);
  ASSERT_EQ(read->stop.size(), 2U);
  for (std::size_t at = 0; at < 2; ++at) {
    EXPECT_EQ(read->stop[at].label, will.stop[at].label);
    EXPECT_EQ(read->stop[at].words, will.stop[at].words);
    EXPECT_EQ(read->stop[at].settings, will.stop[at].settings);
    EXPECT_EQ(read->stop[at].limit, will.stop[at].limit);
    EXPECT_EQ(read->stop[at].idle, will.stop[at].idle);
  }
}

TEST(GuardMessage, AStepHasThePartsThatEarlierVersionsKnow) {
  Words words;
  append_step(words, stop_of("server", 3));
  EXPECT_EQ(words, (Words{"stop of server", "5000", "2", "server", "stop", "2", "PART=server",
                          "DEXLOCK_IDLE_STATUS=3"}));
}

}  // namespace
}  // namespace dexlock::guard_message_test
