#include "base/short_text.hpp"

#include <gtest/gtest.h>

#include <vector>

namespace dexlock::short_text_test {
namespace {

using Four = ShortText<4>;

TEST(ShortText, HasTheOrderOfTexts) {
  const std::vector<std::string> texts{"", "a", "a0", "ab", "abcd", "b", "z"};
  for (const std::string& a : texts) {
    EXPECT_EQ(std::string(Four(a)), a);
    for (const std::string& b : texts) {
      EXPECT_EQ(Four(a) <=> Four(b), a <=> b) << a << ' ' << b;
      EXPECT_EQ(Four(a) == Four(b), a == b) << a << ' ' << b;
    }
  }
}

TEST(ShortText, IsEmptyWhereATextHasNoRoom) {
  EXPECT_EQ(Four("abcd").size(), 4U);
  EXPECT_TRUE(Four("abcde").empty());
}

}  // namespace
}  // namespace dexlock::short_text_test
