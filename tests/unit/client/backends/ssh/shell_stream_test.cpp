#include "client/backends/ssh/rules/shell_stream.hpp"

#include <gtest/gtest.h>

namespace dexlock::shell_stream_test {
namespace {

class ShellStreamTest : public ::testing::Test {
 protected:
  std::string written_;
  ShellStream stream_{[this](const std::string& text) { written_ += text + '\n'; }};
};

TEST_F(ShellStreamTest, WritesWaitForAnEarlierBatchAndOtherRequestsPassThem) {
  for (const char* line : {"1 C a", "2 c b", "3 C c", "4 C d", "5 C e", "6 c f", "7 H g"}) {
    stream_.send(line);
  }
  EXPECT_EQ(std::exchange(written_, {}), "1 C a\n2 C b\n3 C c\n4 C d\n7 H g\n");
  EXPECT_EQ(stream_.receive("7 ok"), "7 ok");
  EXPECT_EQ(written_, "");
  EXPECT_EQ(stream_.receive("1 ok"), "1 ok");
  EXPECT_EQ(std::exchange(written_, {}), "5 c e\n6 C f\n");
  stream_.send("8 C h");
  EXPECT_EQ(stream_.receive("6 ok"), "6 ok");
  EXPECT_EQ(written_, "");
  EXPECT_EQ(stream_.receive("5 ok"), "5 ok");
  EXPECT_EQ(written_, "8 C h\n");
}

TEST_F(ShellStreamTest, ANotificationIsCutOutOfAReply) {
  EXPECT_EQ(stream_.receive("1 = long 10 \"wake\" a"), "0 \"wake\" a");
  EXPECT_EQ(stream_.receive("0 \"wake\" b"), "0 \"wake\" b");
  EXPECT_EQ(stream_.receive("23"), "1 = long 123");
  EXPECT_EQ(stream_.receive("2 ok"), "2 ok");
}

}  // namespace
}  // namespace dexlock::shell_stream_test
