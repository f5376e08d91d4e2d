// Many leases of one process, renewed together.
#include "client/engine/renewal_schedule.hpp"

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>

#include "engine_fixture.hpp"
#include "sim/runtime/forwarding_link.hpp"
#include "sim/runtime/simulated_link.hpp"

namespace dexlock::sim::renewal_schedule_test {
namespace {

constexpr auto kPeriod = 200ms;

struct BeatTraffic {
  int single = 0;
};

class BeatCountingLink final : public ForwardingLink {
 public:
  BeatCountingLink(const LinkFactory& make_inner, Handlers handlers, BeatTraffic& traffic)
      : ForwardingLink(make_inner, std::move(handlers)), traffic_(traffic) {}

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    traffic_.single += std::holds_alternative<Heartbeat>(request) ? 1 : 0;
    ForwardingLink::request(where, name, request, std::move(handler));
  }

 private:
  BeatTraffic& traffic_;
};

class RenewalScheduleTest : public EngineTest {
 protected:
  struct Held {
    std::optional<LockDriver> driver;
    RenewalSchedule::Entry entry;
    int renewed = 0;
    int refused = 0;
    std::function<void()> on_lost;
  };

  void TearDown() override {
    held_.clear();
    schedule_.reset();
    cluster_.reset();
    EngineTest::TearDown();
  }

  // The leases last for the whole test. They are dealt out evenly to the first `cohorts` cohorts.
  void hold(std::size_t count, std::size_t pending_max, int cohorts = 1) {
    connect(pending_max);
    for (std::size_t number = 0; number < count; ++number) {
      drive(held_.emplace_back(), "job" + std::to_string(number)).acquire(Patience::wait);
      ASSERT_TRUE(advance_until(
          [&] { return held_.back().driver->session().lease_deadline().has_value(); }));
    }
    int number = 0;
    for (Held& held : held_) {
      schedule_->enter(held.entry, *held.driver, kPeriod, kPeriod / 8 * (1 + number++ % cohorts));
    }
  }

  void connect(std::size_t pending_max) {
    const ClientContext& context = process_.host().context();
    sim.link_makers[context.config.servers[0].backend] =
        [this](Process& owner, const Config& config, std::size_t server, Link::Handlers handlers,
               const ServerLinkUse&) {
          return std::make_unique<BeatCountingLink>(
              [&](Link::Handlers own) {
                return make_simulated_link(owner, config.servers[server], std::move(own));
              },
              std::move(handlers), beats_);
        };
    ClusterOptions options = cluster_options(context);
    options.pending_max = pending_max;
    cluster_.emplace(process_, options, Cluster::Handlers{[] {}, [](const Error&) {}, [](auto) {}});
    cluster_->open();
    ASSERT_TRUE(
        advance_until([&] { return cluster_->group() && cluster_->discovery().settled(); }));
    schedule_.emplace(*cluster_);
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
                                                 .setup = {.claim = {process_.new_client_id()},
                                                           .terms = {1h, 0s, 1min, 1000},
                                                           .queues = true}},
                               LockDriver::Handlers{.on_event = on_event});
  }

  bool all_are_renewed(int times) {
    std::ranges::for_each(held_, [](Held& held) { held.renewed = 0; });
    const auto is_done = [&](const Held& held) { return !held.driver || held.renewed >= times; };
    return advance_until([&] { return std::ranges::all_of(held_, is_done); }, 1min);
  }

  // Returns the heartbeat of the first lock, as another client reads it.
  std::uint32_t beat_shown() {
    Held other;
    drive(other, "job0").view();
    const auto& state = other.driver->session().states().front();
    return advance_until([&] { return state.has_value(); }) ? state->beats.begin()->second : 0;
  }

  Process& process_ = new_client();
  BeatTraffic beats_;
  std::optional<Cluster> cluster_;
  std::optional<RenewalSchedule> schedule_;
  std::deque<Held> held_;
};

TEST_F(RenewalScheduleTest, RenewsMoreLeasesThanRequestsMayWait) {
  hold(80, 32);
  ASSERT_TRUE(all_are_renewed(2));
  EXPECT_EQ(std::ranges::count(held_, 0, &Held::refused), 80);
}

// A list of heartbeats counts as 16 requests, and a burst may take a sixteenth of the limit. With
// several cohorts, the smallest limit that keeps that rule is therefore 256.
TEST_F(RenewalScheduleTest, StalledServersDoNotMakeSeveralCohortsExceedTheLimit) {
  hold(400, 256, 8);
  ASSERT_TRUE(all_are_renewed(2));
  for (std::size_t count = 1; count <= servers.size(); ++count) {
    hang(count);
    advance(5 * kPeriod);
    hang(0);
    ASSERT_TRUE(all_are_renewed(2));
  }
  EXPECT_EQ(std::ranges::count(held_, 0, &Held::refused), 400);
}

TEST_F(RenewalScheduleTest, UndisturbedLeasesShareARequestAndOthersSeeTheirHeartbeats) {
  hold(40, 1024);
  ASSERT_TRUE(all_are_renewed(3));
  const std::uint32_t before = beat_shown();
  beats_.single = 0;
  ASSERT_TRUE(all_are_renewed(3));
  EXPECT_EQ(beats_.single, 0);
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
  ASSERT_TRUE(advance_until([&] { return !held_[3].driver; }));
  EXPECT_TRUE(all_are_renewed(2));
}

}  // namespace
}  // namespace dexlock::sim::renewal_schedule_test
