#include "cli/run/wanted_news.hpp"

#include <gtest/gtest.h>

namespace dexlock::wanted_news_test {
namespace {

TEST(WantedNews, OneThatReplacesIsNotHiddenByALaterQuestion) {
  const WantedNews news;
  const auto tell = news.listener();
  EXPECT_TRUE(news.take().empty());
  tell({.who = "newer", .replace = true});
  tell({.who = "asks"});
  const auto come = news.take();
  ASSERT_EQ(come.size(), 2U);
  EXPECT_TRUE(come[0].replace);
  EXPECT_EQ(come[1].who, "asks");
  EXPECT_TRUE(news.take().empty());
}

}  // namespace
}  // namespace dexlock::wanted_news_test
