// Membership changes of the shipped client, driven by scripts in virtual time.
#include "membership.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/admin/admin.hpp"
#include "sim/users/idle_locks.hpp"
#include "sim/users/reconfigurer.hpp"

namespace dexlock::sim {
namespace {

using namespace std::chrono_literals;

TEST_F(Membership, AClientWhoseProposalArrivesAfterAChangeStillGetsItsLock) {
  const Servers only{&sim.add_server(ServerType::ssh)};
  only[0]->create_store();
  Process& late = start_process(only);
  // Other clients form the group and raise its epoch while the proposal is on its way.
  late.on_group_step = [&](const GroupStep& step) {
    if (step.kind == GroupStep::Kind::propose) {
      sim.form_group(only);
      const Group next = change_to(only, only);
      EXPECT_TRUE(only[0]->change_group({.kind = GroupStep::Kind::enter, .group = next}));
      EXPECT_TRUE(only[0]->disk().open(false)->set_meta_once("loaded", "1"));
      EXPECT_TRUE(only[0]->change_group({.kind = GroupStep::Kind::begin, .group = next}));
    }
  };
  EXPECT_EQ(acquire_and_release(late), make_token(Epoch{2}, 1).value);
}

TEST_F(Membership, ARecoveryIsRefusedIfASurvivorWasUnreachableWhileItWasPlanned) {
  const Servers old = start_group(5);
  Server& joining = sim.add_server(ServerType::native);
  Host& admin = add_host({old[0], old[1], &joining});
  ReconfigurationOptions options;
  options.from_minority = old[0]->identity().proposed->id;
  options.longest_timeout = 1s;
  options.from = old[0]->address() + " " + old[1]->address();
  for (Server* lost : {old[2], old[3], old[4]}) {
    lost->stop();
    *options.from += " " + lost->address();
  }
  // The second survivor answers as a server of the new list, and then takes no more connections.
  joining.set_hung(true);
  sim.after(100ms, [&] {
    admin.unreachable.insert(old[1]->address());
    joining.set_hung(false);
  });
  const auto change = prepare_reconfiguration(start_process(admin), admin.context(), options);
  ASSERT_FALSE(change);
  EXPECT_TRUE(change.error().text.contains("has this group's locks, but did not answer"))
      << change.error().text;
}

TEST_F(Membership, AClientFinishesAChangeThatWasKilledAfterAnyMessage) {
  std::size_t finished_by_client = 0;
  for (std::uint64_t sent = 1;; ++sent) {
    SCOPED_TRACE("killed after message " + std::to_string(sent));
    const Servers from = start_group(3);
    Servers to = start_servers(2);
    to.push_back(from[0]);
    const IdleLocks idle(from, 3, 10, sim.random);
    Process& process = start_process(to);
    std::optional<bool> has_succeeded;
    process.run([&] { has_succeeded = run_reconfigure(process, from, to, true).has_value(); });
    const std::uint64_t before = messages();
    ASSERT_TRUE(advance_until([&] { return has_succeeded || messages() - before >= sent; }));
    if (has_succeeded) {
      EXPECT_TRUE(*has_succeeded);
      break;
    }
    process.kill();
    advance(10ms);
    const bool has_ended = std::ranges::count_if(from, has_sealed) >= 2;
    finished_by_client += has_ended && !from[0]->identity().active ? 1U : 0U;

    Process& client = start_process(from);
    EXPECT_EQ(acquire_and_release(client), make_token(Epoch{has_ended ? 2U : 1U}, 1).value);
    EXPECT_EQ(idle.find_loss(has_ended ? to : from), std::nullopt);
    client.exit();
    advance(10ms);
  }
  EXPECT_GT(finished_by_client, 5U);
}

TEST_F(Membership, AChangeMayBeDestroyedAfterAnyEvent) {
  for (int events = 0;; ++events) {
    SCOPED_TRACE("destroyed after event " + std::to_string(events));
    const Servers from = start_group(3);
    const Servers to = start_servers(1);
    const IdleLocks idle(from, 3, 10, sim.random);
    const Group next = change_to(from, to);
    Process& process = start_process(from);
    std::optional<Result<ChangeReport>> result;
    OperationHandle change = start_change(process, next, result);
    ASSERT_TRUE(advance_until([&, left = events]() mutable { return left-- <= 0 || result; }));
    if (result) {
      EXPECT_TRUE(*result);
      EXPECT_GT(events, 20);
      break;
    }
    change.reset();
    advance(1min);
    EXPECT_FALSE(result);

    change = start_change(process, next, result);
    ASSERT_TRUE(advance_until([&] { return result.has_value(); }));
    EXPECT_TRUE(*result) << result->error().text;
    EXPECT_EQ(idle.find_loss(to), std::nullopt);
  }
}

TEST_F(Membership, ALeaseOnTheSameEventLoopSurvivesALargeChange) {
  const Servers from = start_group(3, ServerType::ssh);
  const Servers to = start_servers(3, ServerType::ssh);
  const IdleLocks idle(from, 600, 2000, sim.random);  // This is more than a link can queue.
  Process& process = start_process(from);
  const auto lease = process.lease_source().acquire({.name = "a", .timeout = 3s}, {}, {});
  ASSERT_TRUE(lease);

  const auto result = run_reconfigure(process, from, to, true);
  ASSERT_TRUE(result) << result.error().text;
  EXPECT_EQ(result->locks, 601U);
  EXPECT_EQ(idle.find_loss(to), std::nullopt);
  EXPECT_EQ(sim.counts.of(Seen::queues_overflowed), 0U);
  advance(10s);
  EXPECT_TRUE((*lease)->holds());
  EXPECT_TRUE((*lease)->release(5s));
}

TEST_F(Membership, NoMemberBeginsBeforeAMajorityHasEntered) {
  const Servers from = start_group(3);
  Servers to = start_servers(2);
  to.insert(to.end(), from.begin(), from.end());
  Process& process = start_process(to);
  process.on_group_step = [&](const GroupStep&) {
    for (Server* server : {to[0], to[1], from[0]}) {
      server->set_full(true);
    }
  };
  EXPECT_FALSE(run_reconfigure(process, from, to, true));
  for (Server* server : to) {
    server->set_full(false);
  }
  EXPECT_EQ(acquire_and_release(start_process(from)), make_token(Epoch{2}, 1).value);
}

// The operator is killed when the change has been decided, before any server has entered it.
class DecidedChange : public Membership {
 protected:
  void decide_earlier_change() {
    Process& process = start_process(earlier);
    process.on_group_step = [&](const GroupStep& step) {
      if (step.kind == GroupStep::Kind::enter) {
        process.kill();
      }
    };
    process.run([&] { static_cast<void>(run_reconfigure(process, first, earlier, true)); });
    ASSERT_TRUE(advance_until([&] { return !process.alive(); }));
    advance(10ms);
    ASSERT_TRUE(std::ranges::none_of(first, has_sealed));
  }

  Result<std::unique_ptr<Reconfiguration>> plan() {
    Host& admin = add_host(wanted);
    return prepare_reconfiguration(start_process(admin), admin.context(), {}, addresses_of(first));
  }

  const Servers first = start_group(3);
  const Servers earlier = start_servers(3);
  const Servers wanted = start_servers(3);
  const IdleLocks idle{first, 3, 10, sim.random};
};

TEST_F(DecidedChange, ReconfigureCompletesItAsPlannedAndThenAppliesItsOwnList) {
  decide_earlier_change();
  const auto change = plan();
  ASSERT_TRUE(change) << change.error().text;
  ASSERT_TRUE((*change)->plan().notes.back().contains("completed first"));
  const auto result = (*change)->run();
  ASSERT_TRUE(result) << result.error().text;
  EXPECT_EQ(result->epoch, 3U);
  EXPECT_EQ(idle.find_loss(wanted), std::nullopt);
}

TEST_F(DecidedChange, ReconfigureStopsAfterItIfThePlanDidNotMentionIt) {
  const auto change = plan();
  ASSERT_TRUE(change) << change.error().text;
  decide_earlier_change();
  const auto result = (*change)->run();
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code, Errc::bad_config);
  EXPECT_EQ(idle.find_loss(earlier), std::nullopt);
}

// The parameter is true if the first operator is paused until the second one has finished.
class TwoOperators : public Membership, public testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(Membership, TwoOperators, testing::Bool());

// All servers work, so neither operator may be sent to repair one.
TEST_P(TwoOperators, NeitherSeesAnOutageWheneverTheSecondOneStarts) {
  for (std::uint64_t sent = 0;; ++sent) {
    SCOPED_TRACE("started after message " + std::to_string(sent));
    const Servers from = start_group(3);
    const IdleLocks idle(from, 1, 10, sim.random);
    std::vector<Result<Reconfigured>> results;
    const auto start_operator = [&](Server* kept) -> Process& {
      const Servers to{from[1], kept, start_servers(1)[0]};
      Process& process = start_process(to);
      process.run([&, to] { results.push_back(run_reconfigure(process, from, to, true)); });
      return process;
    };
    const std::uint64_t before = messages();
    Process& first = start_operator(from[0]);
    ASSERT_TRUE(advance_until([&] { return !results.empty() || messages() - before >= sent; }));
    if (!results.empty()) {
      break;
    }
    start_operator(from[2]);
    if (GetParam()) {
      first.pause();
      ASSERT_TRUE(advance_until([&] { return !results.empty(); }));
      first.resume();
    }
    ASSERT_TRUE(advance_until([&] { return results.size() == 2; }));
    EXPECT_TRUE(results[0] || results[1]);
    for (const auto& result : results) {
      EXPECT_TRUE(result || result.error().code == Errc::bad_config) << result.error().text;
      EXPECT_TRUE(result || !result.error().text.contains("--from-minority"))
          << result.error().text;
    }
  }
}

// One of three members has begun the second epoch, one is waiting to begin, and one is lost.
class PartlyBegunChange : public Membership {
 protected:
  PartlyBegunChange() {
    const Group next = change_to(servers, servers);
    for (Server* server : {servers[0], servers[1]}) {
      EXPECT_TRUE(server->change_group({.kind = GroupStep::Kind::enter, .group = next}));
    }
    servers[2]->lose();
    Process& process = start_process(servers);
    process.on_group_step = [this](const GroupStep& step) {
      if (step.kind == GroupStep::Kind::begin && servers[1]->is_up()) {
        servers[1]->stop();
      }
    };
    std::optional<Result<ChangeReport>> result;
    const OperationHandle change = start_change(process, next, result);
    EXPECT_TRUE(advance_until([&] { return result.has_value(); }));
    servers[1]->start();
    EXPECT_TRUE(servers[0]->identity().active);
    EXPECT_FALSE(servers[1]->identity().active);
  }

  const Servers servers = start_group(3);
};

TEST_F(PartlyBegunChange, AClientThatHasTwoAddressesForTheWaitingMemberCompletesIt) {
  sim.scenario.delay_min = sim.scenario.delay_max = 60ms;  // Timers expire during a handshake.
  Host& host = sim.add_host(
      {servers[0]->address(), servers[1]->add_address("other"), servers[2]->address()});
  const Nanoseconds started = sim.now();
  EXPECT_EQ(acquire_and_release(start_process(host)), make_token(Epoch{2}, 1).value);
  EXPECT_LT(sim.now() - started, 10s);
}

TEST_F(PartlyBegunChange, AClientSwitchesAddressesIfTheWaitingMemberStopsAnsweringAtOne) {
  const std::string other = servers[1]->add_address("other");
  Host& host = sim.add_host({servers[0]->address(), other, servers[2]->address()});
  sim.after(1s, [&] { host.unreachable.insert(other); });
  EXPECT_EQ(acquire_and_release(start_process(host)), make_token(Epoch{2}, 1).value);
}

TEST_F(PartlyBegunChange, ReconfigureCompletesItAlthoughTheNewListOmitsTheWaitingMember) {
  const Servers to = start_servers(1);
  const auto result = run_reconfigure(start_process(to), servers, to, true);
  ASSERT_TRUE(result) << result.error().text;
  EXPECT_EQ(result->epoch, 3U);
}

TEST_F(Membership, AnInterruptedRecoveryIsCompletedOnlyFromItsSurvivor) {
  const auto complete = [this](const Group& next, const Servers& listed) {
    std::optional<Result<ChangeReport>> result;
    const auto change = start_change(start_process(listed), next, result);
    return advance_until([&] { return result.has_value(); }) && result->has_value();
  };
  for (const bool rejoins : {true, false}) {
    SCOPED_TRACE(rejoins ? "the former member rejoins" : "the former member is only listed");
    const Servers first = start_group(1);
    const Servers second = start_servers(3);
    ASSERT_TRUE(complete(change_to(first, second), second));
    ASSERT_EQ(first[0]->identity().sealed, Epoch{1});
    ASSERT_EQ(acquire_and_release(start_process(second)), make_token(Epoch{2}, 1).value);
    Servers third = start_servers(2);
    third.push_back(rejoins ? first[0] : start_servers(1)[0]);
    Group recovery = change_to({second[0]}, third);
    recovery.epoch = Epoch{2048};
    for (Server* server : second) {
      server->stop();
    }

    EXPECT_FALSE(complete(recovery, first));
    second[0]->start();
    ASSERT_TRUE(complete(recovery, first));
    EXPECT_EQ(acquire_and_release(start_process(third)), make_token(Epoch{2048}, 2).value);
  }
}

TEST_F(Membership, AWaiterFinishesAShrinkThatOnlyTheRemainingMemberHasEntered) {
  const Servers first = start_group(3);
  Servers second = start_servers(1);
  second.insert(second.end(), {first[1], first[0]});
  Process& client = start_process(first);
  EXPECT_NE(acquire_and_release(client), 0U);
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  EXPECT_NE(acquire_and_release(client), 0U);
  first[1]->lose();
  advance(10s);
  Group shrink = change_to(second, {first[0]});
  shrink.epoch = Epoch{3};
  ASSERT_TRUE(first[0]->change_group({.kind = GroupStep::Kind::enter, .group = shrink}));
  EXPECT_EQ(acquire_and_release(client), make_token(Epoch{3}, 3).value);
}

}  // namespace
}  // namespace dexlock::sim
