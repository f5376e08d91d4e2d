// Membership changes of the shipped client, driven by scripts in virtual time.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/admin/admin.hpp"
#include "client/ops/membership_change.hpp"
#include "scripted.hpp"
#include "sim/users/idle_locks.hpp"
#include "sim/users/reconfigurer.hpp"

namespace dexlock::sim {
namespace {

using namespace std::chrono_literals;
using Servers = std::vector<Server*>;

class Membership : public Scripted {
 protected:
  // Returns the change from a group in its first epoch to the members `to`.
  static Group change_to(const Servers& from, Servers to) {
    Group next{.id = from.front()->identity().proposed->id,
               .epoch = Epoch{2},
               .members = {},
               .addresses = {},
               .before = addresses_of(from)};
    std::ranges::sort(to, {}, [](Server* server) { return server->identity().incarnation; });
    for (Server* server : to) {
      next.members.push_back(server->identity().incarnation);
      next.addresses.push_back(server->address());
    }
    return next;
  }

  static OperationHandle start_change(Process& process, const Group& next,
                                      std::optional<Result<ChangeReport>>& result) {
    return start_membership_change(
        process, process.host().context().config, next, {.decided_here = true},
        [&result](Result<ChangeReport> report) { result = std::move(report); });
  }

  // Returns the token, or 0 if the lock was not acquired.
  std::uint64_t acquire_and_release(Process& process) {
    LeaseOptions options{.name = "a"};
    options.wait = 60s;
    const auto lease = process.lease_source().acquire(options, {}, {});
    EXPECT_TRUE(lease) << lease.error().text;
    const std::uint64_t token = lease ? (*lease)->token() : 0;
    EXPECT_TRUE(!lease || (*lease)->release(5s));
    return token;
  }

  // When this process changes the group, `member` stops before it can begin the new epoch.
  Process& start_process_that_stops(Server* member, const Servers& listed) {
    Process& process = start_process(listed);
    process.on_group_step = [member](const GroupStep& step) {
      if (step.kind == GroupStep::Kind::begin && member->is_up()) {
        member->stop();
      }
    };
    return process;
  }

  // Recovers a group of three from its last member, and leaves all three stopped.
  static bool recover_from_last(const Servers& from, Process& admin) {
    from[0]->stop();
    from[1]->stop();
    ReconfigurationOptions options;
    options.from = from[0]->address() + ' ' + from[1]->address() + ' ' + from[2]->address();
    options.from_minority = from[2]->identity().active;
    options.longest_timeout = 1s;
    const auto change = prepare_reconfiguration(admin, admin.host().context(), options);
    const bool has_succeeded = change && (*change)->run();
    from[2]->stop();
    return has_succeeded;
  }

  std::uint64_t messages() const {
    return sim.counts.of(Seen::requests) + sim.counts.of(Seen::replies);
  }

  // Requires a member of the first epoch. It may have deleted its sealed records since.
  static bool has_sealed(const Server* server) {
    return server->identity().proposed->epoch > Epoch{1};
  }
};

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

// The operator wants to keep only the first server, and is killed when it has sealed the last one.
class AnnouncedChange : public Membership {
 protected:
  AnnouncedChange() {
    const Group next = change_to(servers, {servers[0]});
    EXPECT_TRUE(servers[2]->change_group({.kind = GroupStep::Kind::enter, .group = next}));
    servers[0]->stop();
  }

  const Servers servers = start_group(3);
};

TEST_F(AnnouncedChange, AHostDoesNotSaveTheListBeforeTheChangeBegins) {
  Host& host = add_host(servers);
  LeaseOptions options{.name = "a"};
  options.wait = 1s;
  Process& early = start_process(host);
  EXPECT_FALSE(early.lease_source().acquire(options, {}, {}));
  early.exit();
  EXPECT_EQ(host.context().memory.members().instead_of_listed(), std::nullopt);
  servers[0]->start();
  EXPECT_NE(acquire_and_release(start_process(host)), 0U);
}

TEST_F(AnnouncedChange, AClientThatHasFollowedItCompletesIt) {
  sim.after(1s, [this] { servers[0]->start(); });
  EXPECT_EQ(acquire_and_release(start_process(servers)), make_token(Epoch{2}, 1).value);
}

TEST_F(Membership, AHostFollowsARetiredMemberThatItKnowsByAnotherName) {
  const Servers first = start_group(3);
  const Servers second{first[0]};
  const Servers third = start_servers(1);
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  ASSERT_TRUE(run_reconfigure(start_process(third), second, third, true));

  Host& host =
      sim.add_host({first[0]->add_address("other"), first[1]->address(), first[2]->address()});
  host.unreachable.insert(first[0]->address());
  cut(host, *first[0]);  // The host hears of the second epoch before it has identified its member.
  sim.after(1s, [&] { mend(host, *first[0]); });
  EXPECT_EQ(acquire_and_release(start_process(host)), make_token(Epoch{3}, 1).value);
}

TEST_F(Membership, AHostFollowsAMemberThatNeverBeganAnOutdatedEpoch) {
  const Servers first = start_group(3);
  const Servers second{first[0]};
  Servers third = start_servers(2);
  third.push_back(first[0]);
  const Servers fourth = start_servers(1);
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  ASSERT_TRUE(run_reconfigure(start_process_that_stops(first[0], third), second, third, true));
  ASSERT_TRUE(run_reconfigure(start_process(fourth), third, fourth, true));
  first[0]->start();
  ASSERT_EQ(first[0]->identity().proposed->epoch, Epoch{3});
  ASSERT_FALSE(first[0]->identity().active);

  LeaseOptions options{.name = "a"};
  options.try_once = true;
  const auto lease = start_process(first).lease_source().acquire(options, {}, {});
  ASSERT_TRUE(lease) << lease.error().text;
  EXPECT_EQ((*lease)->token(), make_token(Epoch{4}, 1).value);
  EXPECT_TRUE((*lease)->release(5s));
}

TEST_F(Membership, AHostFollowsAMemberThatCanNoLongerBeginTheCurrentEpoch) {
  const Servers first = start_group(1);
  const Servers second = start_servers(1);
  Servers third = start_servers(2);
  third.push_back(first[0]);
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  ASSERT_TRUE(run_reconfigure(start_process_that_stops(first[0], third), second, third, true));
  second[0]->stop();
  first[0]->start();
  ASSERT_EQ(first[0]->identity().proposed->epoch, Epoch{3});
  ASSERT_FALSE(first[0]->identity().active);

  EXPECT_EQ(acquire_and_release(start_process(first)), make_token(Epoch{3}, 1).value);
}

TEST_F(Membership, AHostFollowsTwoMembersThatEachMissedTheStartOfAnEpoch) {
  const Servers first = start_group(1);
  const Servers second = start_servers(1);
  Servers third = start_servers(2);
  third.push_back(first[0]);
  Servers fourth = start_servers(2);
  fourth.push_back(third[0]);
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  ASSERT_TRUE(run_reconfigure(start_process_that_stops(first[0], third), second, third, true));
  ASSERT_TRUE(run_reconfigure(start_process_that_stops(third[0], fourth), third, fourth, true));
  second[0]->stop();
  third[1]->stop();
  first[0]->start();
  third[0]->start();

  EXPECT_EQ(acquire_and_release(start_process(first)), make_token(Epoch{4}, 1).value);
}

TEST_F(Membership, AHostIsNotTrappedByAServerThatMissedTheEndOfThePreviousEpoch) {
  const Servers first = start_group(1);
  const Servers second = start_servers(3);
  Servers third = start_servers(2);
  third.push_back(first[0]);
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  second[0]->stop();
  ASSERT_TRUE(run_reconfigure(start_process_that_stops(first[0], third), second, third, true));
  second[1]->stop();
  second[2]->stop();
  second[0]->start();
  first[0]->start();

  EXPECT_EQ(acquire_and_release(start_process(first)), make_token(Epoch{3}, 1).value);
}

TEST_F(Membership, AnIdleClientFollowsARecoveryThatHasBegunWithoutItsOnlyServer) {
  const Servers first = start_group(1);
  const Servers second = start_servers(3);
  Servers third = start_servers(2);
  third.push_back(first[0]);
  Process& client = start_process(first);
  ASSERT_EQ(acquire_and_release(client), make_token(Epoch{1}, 1).value);
  cut(client.host(), *first[0]);
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  ASSERT_TRUE(recover_from_last(second, start_process_that_stops(first[0], third)));
  first[0]->start();
  mend(client.host(), *first[0]);

  EXPECT_EQ(acquire_and_release(client), make_token(Epoch{2048}, 2).value);
}

TEST_F(Membership, AClientThatHasSeenARecoveryNeverGoesBackToTheLostServers) {
  for (std::uint64_t sent = 1; sent <= 8; ++sent) {
    SCOPED_TRACE("the voter hangs after message " + std::to_string(sent));
    const Servers lost = start_group(3);
    const Servers second = start_servers(1);
    Servers recovered = start_servers(2);
    recovered.push_back(second[0]);
    Process& client = start_process(lost);
    ASSERT_TRUE(run_reconfigure(start_process(second), lost, second, true));
    ASSERT_EQ(acquire_and_release(client), make_token(Epoch{2}, 1).value);
    for (Server* server : {lost[0], lost[1], lost[2], second[0], recovered[0], recovered[1]}) {
      cut(client.host(), *server);
    }
    ASSERT_TRUE(run_reconfigure(start_process(lost), second, lost, true));
    ASSERT_TRUE(recover_from_last(lost, start_process_that_stops(second[0], recovered)));
    second[0]->start();
    mend(client.host(), *second[0]);
    std::optional<std::uint64_t> token;
    client.run([&] {
      const auto lease = client.lease_source().acquire({.name = "a"}, {}, {});
      token = lease ? (*lease)->token() : 0;
    });
    advance(1min);
    mend(client.host(), *recovered[0]);
    const std::uint64_t before = messages();
    ASSERT_TRUE(advance_until([&] { return messages() - before >= sent; }));
    recovered[0]->set_hung(true);
    for (Server* server : {lost[0], lost[1]}) {
      server->start();
      mend(client.host(), *server);
    }
    advance(1min);
    EXPECT_EQ(token, std::nullopt);
    client.kill();
    advance(10ms);
  }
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

TEST_F(Membership, ASingleTryWaitsForAChangeThatItsOnlyServerHasEntered) {
  const Servers from = start_group(1);
  Servers to = start_servers(2);
  to.push_back(from[0]);
  const Group next = change_to(from, to);
  ASSERT_TRUE(from[0]->change_group({.kind = GroupStep::Kind::enter, .group = next}));

  LeaseOptions options{.name = "a"};
  options.try_once = true;
  const auto lease = start_process(from).lease_source().acquire(options, {}, {});
  ASSERT_TRUE(lease) << lease.error().text;
  EXPECT_EQ((*lease)->token(), make_token(Epoch{2}, 1).value);
  EXPECT_TRUE((*lease)->release(5s));
}

TEST_F(Membership, ASingleTryFollowsARetiredServerWhileAnotherOneHangs) {
  const Servers first = start_group(3);
  const Servers second = start_servers(3);
  first[0]->stop();
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  first[0]->start();  // It has missed the change, and still votes in the first epoch.
  first[2]->set_hung(true);

  LeaseOptions options{.name = "a"};
  options.try_once = true;
  const auto lease = start_process(first).lease_source().acquire(options, {}, {});
  ASSERT_TRUE(lease) << lease.error().text;
  EXPECT_EQ((*lease)->token(), make_token(Epoch{2}, 1).value);
  EXPECT_TRUE((*lease)->release(5s));
}

TEST_F(Membership, AHostFindsTheGroupAlthoughItsServerEnteredAnAbandonedChange) {
  const Servers first = start_group(1);
  const Servers second = start_servers(1);
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  Servers planned = start_servers(2);
  planned.push_back(first[0]);
  Group abandoned = change_to(second, planned);
  abandoned.epoch = Epoch{3};
  ASSERT_TRUE(first[0]->change_group({.kind = GroupStep::Kind::enter, .group = abandoned}));
  planned[0]->wipe();
  planned[1]->wipe();
  Servers third = start_servers(2);
  third.push_back(second[0]);
  const Servers fourth = start_servers(1);
  ASSERT_TRUE(run_reconfigure(start_process(third), second, third, true));
  ASSERT_TRUE(run_reconfigure(start_process(fourth), third, fourth, true));
  EXPECT_EQ(acquire_and_release(start_process(first)), make_token(Epoch{4}, 1).value);

  // The wiped servers look like a lost majority until the search has found the group.
  const auto lease =
      start_process(first).lease_source().acquire({.name = "a", .try_once = true}, {}, {});
  ASSERT_TRUE(lease) << lease.error().text;
  EXPECT_TRUE((*lease)->release(5s));
}

TEST_F(Membership, AHostFindsTheGroupThroughAServerThatNeverBeganAnOldEpoch) {
  const Servers first = start_group(3);
  Servers second = start_servers(2);
  second.push_back(first[2]);
  const Servers third{second[0]};
  first[1]->stop();
  Process& process = start_process(second);
  process.on_group_step = [&](const GroupStep& step) {
    if (step.kind == GroupStep::Kind::begin && first[2]->is_up()) {
      first[2]->stop();
    }
  };
  ASSERT_TRUE(run_reconfigure(process, first, second, true));
  ASSERT_TRUE(run_reconfigure(start_process(third), second, third, true));
  first[0]->lose();
  first[1]->start();  // It still votes in the first epoch.
  first[2]->start();
  EXPECT_EQ(acquire_and_release(start_process(first)), make_token(Epoch{3}, 1).value);
}

TEST_F(Membership, AHostFindsTheGroupAlthoughAllItsServersWaitInAnAbandonedChange) {
  const Servers first = start_group(1);
  const Servers second = start_servers(1);
  const Servers third = start_servers(1);
  const Servers fourth = start_servers(1);
  Host& earlier = add_host(first);
  EXPECT_NE(acquire_and_release(start_process(earlier)), 0U);
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  Group abandoned = change_to(second, first);
  abandoned.epoch = Epoch{3};
  ASSERT_TRUE(first[0]->change_group({.kind = GroupStep::Kind::enter, .group = abandoned}));
  ASSERT_TRUE(run_reconfigure(start_process(third), second, third, true));
  ASSERT_TRUE(run_reconfigure(start_process(fourth), third, fourth, true));
  const Servers fifth = start_servers(1);
  ASSERT_TRUE(run_reconfigure(start_process(fifth), fourth, fifth, true));
  EXPECT_EQ(acquire_and_release(start_process(earlier)), make_token(Epoch{5}, 2).value);
  EXPECT_EQ(acquire_and_release(start_process(first)), make_token(Epoch{5}, 3).value);
}

TEST_F(Membership, AHostFindsTheEpochBeforeAChangeThatOnlyItsServerHasEntered) {
  const Servers first = start_group(1);
  Process& client = start_process(first);
  EXPECT_NE(acquire_and_release(client), 0U);
  const Servers second = start_servers(3);
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
  Servers planned = start_servers(2);
  planned.push_back(first[0]);
  Group failed = change_to(second, planned);
  failed.epoch = Epoch{3};
  ASSERT_TRUE(first[0]->change_group({.kind = GroupStep::Kind::enter, .group = failed}));
  planned[0]->wipe();
  planned[1]->wipe();
  EXPECT_EQ(acquire_and_release(client), make_token(Epoch{2}, 2).value);
  EXPECT_EQ(acquire_and_release(start_process(first)), make_token(Epoch{2}, 3).value);
}

// Two former members have entered a change whose other members were wiped.
class FailedReturn : public Membership {
 protected:
  void SetUp() override {
    first = start_group(3);
    second = start_servers(3);
    ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
    Servers planned = start_servers(3);
    planned.insert(planned.end(), {first[0], first[1]});
    Group failed = change_to(second, planned);
    failed.epoch = Epoch{3};
    for (Server* server : {first[0], first[1]}) {
      ASSERT_TRUE(server->change_group({.kind = GroupStep::Kind::enter, .group = failed}));
    }
    for (Server* server : {planned[0], planned[1], planned[2]}) {
      server->wipe();
    }
  }

  Servers first;
  Servers second;
};

TEST_F(FailedReturn, ANewHostFindsTheGroupWhileTheThirdListedServerHangs) {
  first[2]->set_hung(true);
  const auto began = sim.now();
  EXPECT_EQ(acquire_and_release(start_process(first)), make_token(Epoch{2}, 1).value);
  EXPECT_LT(sim.now() - began, 10s);
}

TEST_F(FailedReturn, ANewHostFindsTheGroupAfterAnOutageOfItsMembers) {
  first[2]->stop();
  for (Server* server : second) {
    server->stop();
    sim.after(10s, [server] { server->start(); });
  }
  EXPECT_EQ(acquire_and_release(start_process(first)), make_token(Epoch{2}, 1).value);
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
