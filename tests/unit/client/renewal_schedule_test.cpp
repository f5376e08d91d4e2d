// Many leases of one process, on real lock servers.
#include "client/engine/renewal_schedule.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <deque>
#include <fstream>

#include "client/config/client_context.hpp"
#include "client/runtime/system_runtime.hpp"
#include "served_place.hpp"
#include "slow_line.hpp"

namespace dexlock::renewal_schedule_test {
namespace {

using namespace std::chrono_literals;

class RenewalScheduleTest : public ::testing::Test {
 protected:
  struct Held {
    std::optional<LockDriver> driver;
    RenewalSchedule::Entry entry;
    int renewed = 0;
    int refused = 0;
    std::function<void()> on_lost;
  };

  // Their leases last for the whole test, and all are due at one moment.
  void hold(std::size_t count, std::size_t pending_max) {
    ClusterOptions options = cluster_options(*ClientContext::load());
    options.pending_max = pending_max;
    options.request_limit = 60s;
    cluster_.emplace(runtime_, options, Cluster::Handlers{[] {}, [](const Error&) {}, [](auto) {}});
    cluster_->open();
    ASSERT_TRUE(comes([&] { return cluster_->group() && cluster_->discovery().settled(); }));
    schedule_.emplace(*cluster_);
    for (std::size_t number = 0; number < count; ++number) {
      drive(held_.emplace_back(), "job" + std::to_string(number)).acquire(Patience::wait);
      ASSERT_TRUE(
          comes([&] { return held_.back().driver->session().lease_deadline().has_value(); }));
    }
    for (Held& held : held_) {
      schedule_->enter(held.entry, *held.driver, 200ms, 0ms);
    }
  }

  LockDriver& drive(Held& held, const std::string& name) {
    const auto on_event = [&held](const Event& event) {
      held.renewed += std::holds_alternative<Renewed>(event) ? 1 : 0;
      held.refused += std::holds_alternative<NoQuorum>(event) ? 1 : 0;
      if (std::holds_alternative<Lost>(event)) {
        held.on_lost();
      }
    };
    return held.driver.emplace(*cluster_,
                               LockDriverOptions{.name = name,
                                                 .setup = {.claim = {runtime_.new_client_id()},
                                                           .terms = {1h, 0s, 1min, 1000},
                                                           .queues = true}},
                               LockDriver::Handlers{.on_event = on_event});
  }

  bool comes(const std::function<bool()>& wanted) {
    const auto until = std::chrono::steady_clock::now() + 60s;
    while (!wanted() && std::chrono::steady_clock::now() < until) {
      runtime_.loop().run_one_for(100ms);
    }
    return wanted();
  }

  bool all_are_renewed(int times) {
    std::ranges::for_each(held_, [](Held& held) { held.renewed = 0; });
    return comes([&] {
      return std::ranges::all_of(
          held_, [&](const Held& held) { return !held.driver || held.renewed >= times; });
    });
  }

  // What another client is shown of the first lock.
  std::uint32_t beat_shown() {
    Held other;
    drive(other, "job0").view();
    const auto& state = other.driver->session().states().front();
    return comes([&] { return state.has_value(); }) ? state->beats.begin()->second : 0;
  }

  std::atomic<int> single_beats_ = 0;
  ServedPlace place_{
      3, [this](const std::string& line) { single_beats_ += line.contains("verb=beat ") ? 1 : 0; }};
  SystemRuntime runtime_;
  std::optional<Cluster> cluster_;
  std::optional<RenewalSchedule> schedule_;
  std::deque<Held> held_;
};

TEST_F(RenewalScheduleTest, RenewsMoreLeasesThanRequestsMayWait) {
  hold(80, 32);
  ASSERT_TRUE(all_are_renewed(2));
  EXPECT_EQ(std::ranges::count(held_, 0, &Held::refused), 80);
}

TEST_F(RenewalScheduleTest, UndisturbedLeasesShareARequestAndOthersSeeTheirHeartbeats) {
  hold(40, 1024);
  ASSERT_TRUE(all_are_renewed(3));
  const std::uint32_t before = beat_shown();
  single_beats_ = 0;
  ASSERT_TRUE(all_are_renewed(3));
  EXPECT_LT(single_beats_, 3 * 40);  // a few may have a cohort of their own
  EXPECT_GT(beat_shown(), before);
}

TEST_F(RenewalScheduleTest, OneOfManyHearsThatItIsBrokenAndMayEndOthers) {
  hold(20, 1024);
  ASSERT_TRUE(all_are_renewed(2));
  held_[3].on_lost = [&] {
    for (const std::size_t number : {3U, 4U}) {
      held_[number].entry.leave();
      held_[number].driver.reset();
    }
  };
  Held breaker;
  drive(breaker, "job3").amend(BreakHolder{held_[3].driver->session().token()});
  ASSERT_TRUE(comes([&] { return !held_[3].driver; }));
  EXPECT_TRUE(all_are_renewed(2));
}

TEST_F(RenewalScheduleTest, AServerOfAnEarlierVersionGetsSingleHeartbeats) {
  const std::string path = place_.socket(1) + "2";
  SlowLine line(path, place_.socket(1), 0ms);
  line.spoil_verb("beats ");
  std::ofstream(std::string(std::getenv("DEXLOCK_CONF")) + "/lock_servers")
      << "unix:" << path << '\n';
  hold(20, 1024);
  ASSERT_TRUE(comes([&] { return !cluster_->servers().takes_many_beats(); }));
  EXPECT_TRUE(all_are_renewed(2));
  EXPECT_EQ(std::ranges::count(held_, 0, &Held::refused), 20);
}

}  // namespace
}  // namespace dexlock::renewal_schedule_test
