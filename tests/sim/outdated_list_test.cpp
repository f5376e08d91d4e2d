// Scripted tests of how a client finds its group when its list of servers is out of date.
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "client/admin/admin.hpp"
#include "membership.hpp"
#include "sim/users/reconfigurer.hpp"

namespace dexlock::sim {
namespace {

using namespace std::chrono_literals;

class OutdatedList : public Membership {
 protected:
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
};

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

TEST_F(OutdatedList, AHostFollowsARetiredMemberThatItKnowsByAnotherName) {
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

TEST_F(OutdatedList, AHostFollowsAMemberThatNeverBeganAnOutdatedEpoch) {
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

TEST_F(OutdatedList, AHostFollowsAMemberThatCanNoLongerBeginTheCurrentEpoch) {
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

TEST_F(OutdatedList, AHostFindsAnotherVoterIfTheFirstOneStopsDuringTheSearch) {
  for (int events = 1; events <= 200; ++events) {
    SCOPED_TRACE("a voter stops after event " + std::to_string(events));
    const Servers first = start_group(1);
    const Servers second = start_servers(1);
    Servers third = start_servers(4);
    third.push_back(first[0]);
    Host& host = add_host(first);
    Process& earlier = start_process(host);
    ASSERT_NE(acquire_and_release(earlier), 0U);
    earlier.exit();
    ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));
    ASSERT_TRUE(run_reconfigure(start_process_that_stops(first[0], third), second, third, true));
    second[0]->stop();
    first[0]->start();

    Process& client = start_process(host);
    std::optional<std::uint64_t> token;
    client.run([&] { token = acquire_and_release(client); });
    int left = events;
    ASSERT_TRUE(advance_until([&] { return token || --left <= 0; }));
    third[0]->stop();
    ASSERT_TRUE(advance_until([&] { return token.has_value(); }));
    ASSERT_EQ(token, make_token(Epoch{3}, 2).value);
    client.exit();
  }
}

TEST_F(OutdatedList, AHostFollowsTwoMembersThatEachMissedTheStartOfAnEpoch) {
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

TEST_F(OutdatedList, AHostIsNotTrappedByAServerThatMissedTheEndOfThePreviousEpoch) {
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

TEST_F(OutdatedList, AnIdleClientFollowsARecoveryThatHasBegunWithoutItsOnlyServer) {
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

TEST_F(OutdatedList, AClientThatHasSeenARecoveryNeverGoesBackToTheLostServers) {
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

TEST_F(OutdatedList, ASingleTryWaitsForAChangeThatItsOnlyServerHasEntered) {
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

TEST_F(OutdatedList, ASingleTryFollowsARetiredServerWhileAnotherOneHangs) {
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

TEST_F(OutdatedList, AHostFindsTheGroupAlthoughItsServerEnteredAnAbandonedChange) {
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

TEST_F(OutdatedList, AHostFindsTheGroupThroughAServerThatNeverBeganAnOldEpoch) {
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

TEST_F(OutdatedList, AHostFindsTheGroupAlthoughAllItsServersWaitInAnAbandonedChange) {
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

TEST_F(OutdatedList, AHostFindsTheEpochBeforeAChangeThatOnlyItsServerHasEntered) {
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

}  // namespace
}  // namespace dexlock::sim
