#include "client/engine/member_search.hpp"

#include "connected_fixture.hpp"

namespace dexlock::sim::member_search_test {
namespace {

class MemberSearchTest : public ConnectedTest {
 protected:
  void TearDown() override {
    search.reset();
    ConnectedTest::TearDown();
  }

  // The user has listed the servers of another group, which this host has since replaced.
  void search_among_strangers() {
    completion.emplace(cluster->runtime(), nullptr);
    search.emplace(
        cluster->servers(), *completion, add_host(start_group(3)).context().config.servers,
        std::nullopt, [](const auto&, const auto&) {},
        [this](const MemberSearch::Found&) { ++found; }, [] {});
  }

  std::optional<ChangeCompletion> completion;
  std::optional<MemberSearch> search;
  std::size_t found = 0;
};

TEST_F(MemberSearchTest, ProbesNothingWhileEveryMemberAnswers) {
  search_among_strangers();
  search->update();
  EXPECT_FALSE(search->is_under_way());
}

TEST_F(MemberSearchTest, NeverTakesAServerOfAnotherGroupForAMissingMember) {
  search_among_strangers();
  lose(1);
  search->update();
  EXPECT_TRUE(search->is_under_way());
  advance(1s);
  EXPECT_FALSE(search->is_under_way());
  EXPECT_EQ(found, 0U);
}

TEST_F(MemberSearchTest, NoticesASecondAddressOfTheSameStore) {
  search_among_strangers();
  const std::string& member = cluster->servers()[1].member;
  EXPECT_TRUE(search->is_reached_elsewhere(0, member));
  EXPECT_FALSE(search->is_reached_elsewhere(1, member));
}

}  // namespace
}  // namespace dexlock::sim::member_search_test
