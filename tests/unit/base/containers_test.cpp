// The small containers of the core behave as those of the standard library that they stand for.
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/boxed.hpp"
#include "base/random.hpp"
#include "protocol/paxos/beats.hpp"

namespace dexlock::containers_test {
namespace {

TEST(Beats, AreAMap) {
  Beats beats;
  std::map<FencingToken, std::uint32_t> map;
  Random random(1);
  for (std::uint32_t step = 0; step < 2'000; ++step) {
    const FencingToken token{random.below(12)};
    const auto is_below = [&](const auto& one) { return one.first < token; };
    if (const auto what = random.below(10); what < 6) {
      beats[token] += step;
      map[token] += step;
      ASSERT_EQ(beats.at(token), map.at(token));
    } else if (what < 9) {
      beats.erase(token);
      map.erase(token);
    } else {
      beats.erase_if(is_below);
      std::erase_if(map, is_below);
    }
    ASSERT_EQ(beats.contains(token), map.contains(token));
    using Pairs = std::vector<Beats::value_type>;
    ASSERT_EQ(Pairs(beats.begin(), beats.end()), Pairs(map.begin(), map.end()));
  }
  EXPECT_EQ((Beats{{{2}, 5}, {{1}, 7}}), (Beats{{{1}, 7}, {{2}, 5}}));
  EXPECT_NE((Beats{{{1}, 7}}), (Beats{{{1}, 8}}));
}

TEST(Boxed, IsCopiedAndComparedByItsValue) {
  const Boxed<std::string> one(std::string("one"));
  Boxed<std::string> copy = one;
  EXPECT_TRUE(copy == one);
  copy->append(" more");
  EXPECT_EQ(*one, "one");
  EXPECT_FALSE(copy == one);
  copy = std::optional<std::string>();
  EXPECT_FALSE(copy == one);
  EXPECT_TRUE(copy == Boxed<std::string>());
}

}  // namespace
}  // namespace dexlock::containers_test
