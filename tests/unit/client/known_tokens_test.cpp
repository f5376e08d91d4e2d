// The highest tokens that a host knows, in their file.
#include "client/host/known_tokens.hpp"

#include <gtest/gtest.h>

#include <fstream>

#include "base/digest.hpp"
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

TEST_F(KnownTokensTest, KeepTheHighestRoundWithoutLosingAToken) {
  tokens.note("a", {.group = "g1", .round = 3});
  EXPECT_EQ(tokens.find("a"), (KnownToken{.group = "g1", .round = 3}));
  tokens.note("a", {.group = "g1", .token = {5}, .round = 2});
  tokens.note("a", {.group = "g2", .round = 9});
  EXPECT_EQ(tokens.find("a"), (KnownToken{"g1", {5}, false, 3}));
  tokens.note("a", {.group = "g1", .round = 4});
  EXPECT_EQ(tokens.find("a"), (KnownToken{"g1", {5}, false, 4}));
}

// Version 0.8.0 reads a slot up to the first two spaces.
TEST_F(KnownTokensTest, AreSharedWithEarlierVersions) {
  tokens.note("a", {"g1", {5}, false, 7});
  const auto file = scratch.path() / "groups" / "x.tokens";
  std::fstream table(file);
  std::string slot;
  std::getline(table.seekg(-128, std::ios::end), slot);
  const std::string digest = sha256_hex("a").substr(0, 24);
  EXPECT_EQ(slot.substr(0, slot.find("  ")), digest + " g1 5 known");
  slot = digest + " g1 6 known";
  slot.resize(127, ' ');
  table.seekp(-128, std::ios::end) << slot << std::endl;
  EXPECT_EQ(tokens.find("a"), (KnownToken{"g1", {6}}));
}

TEST_F(KnownTokensTest, AreNoneInATornPlace) {
  tokens.note("a",
              {std::string(32, 'g'), {(std::uint64_t{1} << 63U) - 1}, true, ~std::uint64_t{0}});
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
