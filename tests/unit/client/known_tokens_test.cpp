// The highest tokens that a host knows, in their file.
#include "client/host/known_tokens.hpp"

#include <gtest/gtest.h>

#include "scratch_directory.hpp"

namespace dexlock::known_tokens_test {
namespace {

struct KnownTokensTest : ::testing::Test {
  ScratchDirectory scratch;
  KnownTokens tokens{scratch.path() / "groups" / "x.tokens"};
};

TEST_F(KnownTokensTest, AreThoseThatWereNoted) {
  EXPECT_EQ(tokens.find("a"), std::nullopt);
  const KnownToken five{"g1", {5}};
  tokens.note("a", five);
  tokens.note("b", {"g1", {9}, true});
  EXPECT_EQ(tokens.find("a"), five);
  EXPECT_EQ(tokens.find("b"), (KnownToken{"g1", {9}, true}));
  EXPECT_EQ(tokens.find("c"), std::nullopt);
  tokens.forget_all();
  EXPECT_EQ(tokens.find("a"), std::nullopt);
}

TEST_F(KnownTokensTest, OnlyRiseWithinAGroup) {
  tokens.note("a", {"g1", {5}});
  tokens.note("a", {"g1", {4}});
  EXPECT_EQ(tokens.find("a"), (KnownToken{"g1", {5}}));
  tokens.note("a", {"g2", {1}});
  EXPECT_EQ(tokens.find("a"), (KnownToken{"g2", {1}}));
}

TEST_F(KnownTokensTest, AreNoneInATornPlace) {
  tokens.note("a", {std::string(32, 'g'), {(std::uint64_t{1} << 63U) - 1}, true});
  ASSERT_TRUE(tokens.find("a"));
  const auto file = scratch.path() / "groups" / "x.tokens";
  const auto bytes = std::filesystem::file_size(file);
  EXPECT_EQ(bytes % 128, 0U);
  std::filesystem::resize_file(file, bytes - 1);
  EXPECT_EQ(tokens.find("a"), std::nullopt);
  std::filesystem::resize_file(file, bytes);
  EXPECT_EQ(tokens.find("a"), std::nullopt);
}

}  // namespace
}  // namespace dexlock::known_tokens_test
