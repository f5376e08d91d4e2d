#include "base/fields.hpp"

#include <gtest/gtest.h>

namespace dexlock::fields_test {
namespace {

TEST(Fields, ANumberHasOneTextAndNeverWraps) {
  EXPECT_EQ(parse_number("0", 0), 0U);
  EXPECT_EQ(parse_number("18446744073709551615", UINT64_MAX), UINT64_MAX);
  EXPECT_FALSE(parse_number("8", 7));
  for (const char* text : {"", "-1", "+1", "01", "1x", "18446744073709551616",
                           "36893488147419103233", "100000000000000000000"}) {
    EXPECT_FALSE(parse_number(text, UINT64_MAX)) << text;
  }
}

TEST(Fields, TheLongestNumbersFindRoom) {
  std::string text = "a";
  append(text, INT64_MIN, ' ', UINT64_MAX, std::string_view());
  EXPECT_EQ(text, "a-9223372036854775808 18446744073709551615");
}

}  // namespace
}  // namespace dexlock::fields_test
