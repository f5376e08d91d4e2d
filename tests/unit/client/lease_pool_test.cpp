#include <gtest/gtest.h>

#include <list>
#include <map>
#include <set>

#include "client/ops/several_locks.hpp"
#include "fake_lease.hpp"
#include "virtual_runtime.hpp"

namespace dexlock::lease_pool_test {
namespace {

using namespace std::chrono_literals;
using Names = std::vector<std::string>;

struct LeasePoolTest : ::testing::Test {
  VirtualRuntime runtime;
  std::map<std::string, Error> refused;
  std::set<std::string> held;    // Requests for these locks wait until grant() is called.
  std::set<std::string> silent;  // These requests do not report that they are waiting.
  std::map<std::string, std::pair<LeaseOptions, Completion<LeasePointer>>> waiting;
  Names asked, stopped, released;
  LeaseOptions options;
  std::stop_source stop;
  std::optional<Result<LeasePointer>> outcome;
  OperationHandle pool;
  std::list<std::stop_callback<std::function<void()>>> on_stops;

  void start(const Names& names) {
    pool = start_lease_pool(
        runtime, {options, names, std::bind_front(&LeasePoolTest::acquire, this), stop.get_token()},
        [this](Result<LeasePointer> lease) { outcome = std::move(lease); });
  }
  // Runs until the pool has completed or is waiting for all of its locks.
  void run(const Names& names) {
    start(names);
    resume();
  }
  void resume() {
    runtime.run_until([this] { return outcome.has_value(); });
  }

  void acquire(const LeaseOptions& one, const std::stop_token& token,
               Completion<LeasePointer> done) {
    const std::string name = one.name;
    asked.push_back(name);
    waiting[name] = {one, std::move(done)};
    if (refused.contains(name)) {
      finish(name, std::unexpected(refused.at(name)));
    } else if (!held.contains(name)) {
      grant(name);
    } else if (!silent.contains(name)) {
      runtime.post([report = one.on_wait] {
        report({.why = "held"});
        report({.why = "held"});
      });
    }
    on_stops.emplace_back(token, [this, name] {
      if (waiting.contains(name)) {
        stopped.push_back(name);
        finish(name, fail(Errc::outcome_unknown, "stopped"));
      }
    });
  }

  void grant(const std::string& name) {
    const auto on_release = [this, name](std::chrono::milliseconds, const Completion<void>& done) {
      runtime.post([this, name, done] {
        released.push_back(name);
        done({});
      });
    };
    finish(name, std::make_unique<FakeLease>(waiting.at(name).first, 1, on_release));
  }

  void finish(const std::string& name, Result<LeasePointer> lease) {
    runtime.post([done = waiting.extract(name).mapped().second,
                  result = std::make_shared<Result<LeasePointer>>(std::move(lease))] {
      done(std::move(*result));
    });
  }

  // Returns the name of the granted lock, or the text of the error.
  [[nodiscard]] std::string result() const {
    const auto& lease = outcome.value();
    return lease ? (*lease)->tokens().begin()->first : lease.error().text;
  }
};

TEST_F(LeasePoolTest, TakesTheFirstThatIsFreeAndAsksForNoMore) {
  held = {"a"};
  run({"a", "b", "c"});
  EXPECT_EQ(result(), "b");
  EXPECT_EQ(asked, (Names{"a", "b"}));
  EXPECT_EQ(stopped, Names{"a"});
  EXPECT_TRUE(released.empty());
  EXPECT_EQ(runtime.steady_now(), SteadyTime());
}

TEST_F(LeasePoolTest, ALateReportAboutAnEarlierLockDoesNotStartTheNextRequest) {
  held = {"a", "b"};
  silent = {"b"};
  start({"a", "b", "c"});
  runtime.run_until([this] { return asked.size() == 2; });
  waiting.at("a").first.on_wait({.why = "still held"});
  resume();
  EXPECT_EQ(result(), "c");
  EXPECT_EQ(runtime.steady_now(), SteadyTime(1s));
}

TEST_F(LeasePoolTest, WaitsForAllAtOnceAndTakesWhicheverComesFirst) {
  held = {"a", "b", "c"};
  run({"a", "b", "c"});
  ASSERT_EQ(waiting.size(), 3U);
  grant("b");
  resume();
  EXPECT_EQ(result(), "b");
  EXPECT_EQ(std::set(stopped.begin(), stopped.end()), (std::set<std::string>{"a", "c"}));
}

TEST_F(LeasePoolTest, ReleasesASecondLockBeforeItCompletes) {
  held = {"a", "b"};
  run({"a", "b"});
  grant("b");
  grant("a");
  resume();
  EXPECT_EQ(result(), "b");
  EXPECT_EQ(released, Names{"a"});
}

TEST_F(LeasePoolTest, ASilentRequestDelaysTheNextByOneSecond) {
  held = silent = {"a"};
  run({"a", "b"});
  EXPECT_EQ(result(), "b");
  EXPECT_EQ(runtime.steady_now(), SteadyTime(1s));
}

TEST_F(LeasePoolTest, SaysOfEachThatItIsHeld) {
  refused = {{"a", {Errc::held_by_other, "by x"}}, {"b", {Errc::held_by_other, "by y"}}};
  run({"a", "b"});
  ASSERT_EQ(result(), "lock a: by x; lock b: by y");
  EXPECT_EQ(outcome->error().code, Errc::held_by_other);
}

TEST_F(LeasePoolTest, ReportsAnyOtherErrorFirst) {
  refused = {{"a", {Errc::held_by_other, "by x"}}, {"b", {Errc::bad_config, "no"}}};
  run({"a", "b"});
  ASSERT_EQ(result(), "lock b: no");
  EXPECT_EQ(outcome->error().code, Errc::bad_config);
}

TEST_F(LeasePoolTest, AStopEndsAllWaits) {
  held = {"a", "b"};
  run({"a", "b"});
  stop.request_stop();
  resume();
  ASSERT_FALSE(outcome.value());
  EXPECT_EQ(outcome->error().code, Errc::outcome_unknown);
  EXPECT_EQ(stopped.size(), 2U);
}

TEST_F(LeasePoolTest, FailsIfItIsStoppedBeforeItBegins) {
  held = {"a", "b"};
  stop.request_stop();
  run({"a", "b"});
  ASSERT_FALSE(outcome.value());
  EXPECT_EQ(outcome->error().code, Errc::outcome_unknown);
}

TEST_F(LeasePoolTest, SaysWhyItWaitsOnlyWhenThatIsNew) {
  Names reasons;
  options.on_wait = [&](const Waiting& now) { reasons.push_back(now.why); };
  held = {"a", "b"};
  run({"a", "b", "c"});
  EXPECT_EQ(result(), "c");
  EXPECT_EQ(reasons, (Names{"lock a: held", "lock b: held"}));
}

TEST(LeaseAcquireAny, RefusesAnEmptyOrInvalidPool) {
  for (const Names& names : {Names{}, {"a", "b", "a"}, {"a", "no name"}}) {
    const auto lease = Lease::acquire_any({}, names);
    ASSERT_FALSE(lease);
    EXPECT_EQ(lease.error().code, Errc::bad_argument);
  }
}

}  // namespace
}  // namespace dexlock::lease_pool_test
