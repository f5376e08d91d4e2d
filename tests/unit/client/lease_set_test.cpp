// Acquiring several locks, and the one lease that then stands for all of them.
#include <gtest/gtest.h>
#include <poll.h>

#include "client/api/lease_source.hpp"
#include "client/api/shared_engine.hpp"
#include "fake_lease.hpp"
#include "store_place.hpp"
#include "virtual_runtime.hpp"

namespace dexlock::lease_set_test {
namespace {

using std::chrono::milliseconds;
using Names = std::vector<std::string>;

struct LeaseSetTest : ::testing::Test {
  StorePlace place;
  VirtualRuntime runtime;
  Names asked, released, losses;
  std::map<std::string, FakeLease*> members;
  std::function<void()> before_last_grant = [] {};
  LeasePointer set;

  void acquire_one(const LeaseOptions& one, const std::stop_token&,
                   const Completion<LeasePointer>& done) {
    asked.push_back(one.name);
    const auto on_release = [this, name = one.name](milliseconds limit, const auto& finished) {
      EXPECT_LE(limit, set ? milliseconds(1000) : milliseconds(5000));
      released.push_back(name);
      const auto result =
          name == "b" ? fail(Errc::no_quorum, "b is not confirmed") : Result<void>();
      set ? finished(result) : runtime.post([finished, result] { finished(result); });
    };
    runtime.post([this, one, done, on_release] {
      const std::map<std::string, std::uint64_t> tokens{{"a", 7}, {"b", 9}, {"c", 3}};
      auto lease = std::make_unique<FakeLease>(one, tokens.at(one.name), on_release);
      members[one.name] = lease.get();
      if (one.name == "c") {
        std::exchange(before_last_grant, [] {})();
      }
      done(std::move(lease));
    });
  }

  void acquire() {
    const auto request = start_lease_set(
        runtime,
        {{.on_lost = [this](const std::string& why) { losses.push_back(why); }},
         {"c", "a", "b"},
         std::bind_front(&LeaseSetTest::acquire_one, this),
         {}},
        [](const std::string&) { return OperationHandle(); },
        [this](Result<LeaseSet> held) {
          set = lease_of_set(SharedEngine::of(ClientContext::load().value()),
                             std::move(held).value(), "c");
        });
    runtime.run_until([] { return false; });
  }

  bool signals_loss() {
    pollfd watched{set->loss_fd(), POLLIN, 0};
    return ::poll(&watched, 1, 0) == 1;
  }
};

TEST_F(LeaseSetTest, IsAsOldAsItsOldestAndHasTheTokenOfTheFirstNamed) {
  acquire();
  EXPECT_EQ(asked, (Names{"a", "b", "c"}));
  EXPECT_EQ(set->token(), 3U);
  EXPECT_EQ(set->tokens(), (std::map<std::string, std::uint64_t>{{"a", 7}, {"b", 9}, {"c", 3}}));
  EXPECT_EQ(set->elapsed(), milliseconds(9));
  EXPECT_EQ(set->remaining(), milliseconds(1));
  EXPECT_TRUE(set->set_value("x", milliseconds(1000)));
  EXPECT_EQ(members["c"]->value, "c=x");
}

TEST_F(LeaseSetTest, IsLostWithTheFirstThatIsLost) {
  acquire();
  EXPECT_TRUE(set->holds());
  EXPECT_FALSE(signals_loss());
  EXPECT_FALSE(set->lost_token().stop_requested());
  EXPECT_EQ(set->loss(), "");
  members["b"]->lose("taken away");
  members["c"]->lose("that one as well");
  EXPECT_TRUE(set->lost_token().stop_requested());
  EXPECT_EQ(losses, Names{"b: taken away"}) << "once";
  EXPECT_FALSE(set->holds());
  EXPECT_TRUE(signals_loss());
  EXPECT_EQ(set->loss(), "b: taken away");
}

TEST_F(LeaseSetTest, StartsAgainWithoutReportingALossIfOneIsLostBeforeAllAreHeld) {
  before_last_grant = [this] { members["b"]->lose("taken away"); };
  acquire();
  EXPECT_EQ(released, (Names{"c", "b", "a"}));
  EXPECT_EQ(asked, (Names{"a", "b", "c", "a", "b", "c"}));
  EXPECT_TRUE(losses.empty());
  EXPECT_TRUE(set->holds());
  EXPECT_FALSE(set->lost_token().stop_requested());
}

TEST_F(LeaseSetTest, ReleasesAllWhateverBecomesOfOne) {
  acquire();
  const auto outcome = set->release(milliseconds(1000));
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().text, "b is not confirmed");
  EXPECT_EQ(released, (Names{"c", "b", "a"}));
}

}  // namespace
}  // namespace dexlock::lease_set_test
