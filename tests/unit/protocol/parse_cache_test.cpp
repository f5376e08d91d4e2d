#include "protocol/wire/parse_cache.hpp"

#include <gtest/gtest.h>

namespace dexlock::parse_cache_test {
namespace {

int texts_parsed = 0;

std::optional<std::string> parse_counted(std::string_view text) {
  ++texts_parsed;
  return text.ends_with('7') ? std::nullopt : std::optional(std::string(text));
}

TEST(ParseCache, GivesWhatItsParserGivesAndGrowsUntilTextsThatComeBackAreKept) {
  for (int round = 0; round < 5; ++round) {
    texts_parsed = 0;
    for (int number = 0; number < 100; ++number) {
      const std::string text = std::to_string(number);
      EXPECT_EQ((ParseCache<std::string, parse_counted>::read(text)).value_or("none"),
                number % 10 == 7 ? "none" : text);
    }
  }
  EXPECT_LT(texts_parsed, 40);
}

}  // namespace
}  // namespace dexlock::parse_cache_test
