// Operations of clients that do not hold the lock: reading, polling, break, freeze and drain.
#include "client/ops/read_record.hpp"
#include "engine_fixture.hpp"

namespace dexlock::sim::bystander_test {
namespace {

class Bystander : public EngineTest {
 protected:
  static auto reading() {
    return
        [](Engine& engine, auto done) { return start_read(engine, "job", 10s, std::move(done)); };
  }
  Result<Record> read() { return command<Record>(add_host(servers), reading(), false); }

  Result<Record> poll_until_free(std::chrono::milliseconds limit) {
    return command<Record>(add_host(servers), [&](Engine& engine, auto done) {
      return start_read(engine, "job", limit, std::move(done), &Record::is_free);
    });
  }

  ChangeOutcome drain(std::chrono::milliseconds limit) {
    return command<ChangeOutcome>(add_host(servers),
                                  [&](Engine& engine, auto done) {
                                    return start_drain(engine, "job", limit, {}, std::move(done));
                                  })
        .value();
  }

  bool is_amended(const Amendment& amendment) {
    const auto outcome = amend("job", amendment);
    return outcome && std::holds_alternative<Amended>(*outcome);
  }

  void release_after(Nanoseconds delay, LeaseRequest& holder) {
    sim.after(delay, [&holder] { holder.lease->start_release(1s, [](const Result<void>&) {}); });
  }
};

TEST_F(Bystander, AReadWaitsOnlyForAMajorityAndOnlyWhileThereCanBeOne) {
  hold({.name = "job", .timeout = 1h});
  hang(1);
  EXPECT_FALSE(read().value().is_free());
  EXPECT_THAT(command_took, IsBetween(0ms, 350ms)) << "the third server gets 300 ms";
  hang(2);
  EXPECT_EQ(read().error().code, Errc::no_quorum);
  EXPECT_THAT(command_took, IsBetween(10s, 10010ms));
  hang(0);
  servers[0]->stop();
  servers[1]->stop();
  EXPECT_EQ(read().error().code, Errc::no_quorum);
  EXPECT_THAT(command_took, IsBetween(0ms, 50ms));
}

TEST_F(Bystander, AReadFormsNoGroupAndSavesNothing) {
  for (const ServerType kind : {ServerType::native, ServerType::ssh}) {
    servers = start_servers(3, kind);
    Host& host = add_host(servers);
    for (int call = 0; call < 2; ++call) {
      const auto record = command<Record>(
          host,
          [&](Engine& engine, auto done) {
            static_cast<Process&>(engine.runtime()).on_group_step = [](const GroupStep&) {
              ADD_FAILURE() << "a read tried to change the group";
            };
            return reading()(engine, std::move(done));
          },
          false);
      EXPECT_TRUE(record.value().is_free());
    }
    EXPECT_EQ(host.context().memory.group(), std::nullopt);
  }
}

TEST_F(Bystander, AConnectedClientReadsPromptlyAfterALongOutageOfAllServers) {
  const auto engine = new_client().lease_source().engine;
  ASSERT_TRUE(engine->run<Record>(reading()));
  // The outages end at different points of the 15 s between two attempts to connect.
  for (const auto outage : {300s, 301s, 305s, 310s, 314s}) {
    std::ranges::for_each(servers, &Server::stop);
    advance(outage);
    std::ranges::for_each(servers, &Server::start);
    const Nanoseconds began = sim.now();
    EXPECT_TRUE(engine->run<Record>(reading()));
    EXPECT_THAT(sim.now() - began, IsBetween(0ms, 1100ms));
    advance(1s);
  }
}

TEST_F(Bystander, PollingEndsWithTheAwaitedRecordOrReturnsTheLastOneAtItsLimit) {
  LeaseRequest& holder = hold({.name = "job"});
  EXPECT_FALSE(poll_until_free(5s).value().is_free());
  EXPECT_THAT(command_took, IsBetween(5s, 5010ms));
  release_after(20s, holder);
  EXPECT_TRUE(poll_until_free(1min).value().is_free());
  EXPECT_THAT(command_took, IsBetween(20s, 20300ms));
}

TEST_F(Bystander, BreakAndFreezeWorkWithAHungMinority) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 60s});
  hang(1);
  for (const Amendment& change :
       std::vector<Amendment>{BreakHolder{FencingToken{1}}, PutOnHold{"note"}, LiftHold{}}) {
    EXPECT_TRUE(is_amended(change));
    EXPECT_THAT(command_took, IsBetween(0ms, 500ms));
  }
  EXPECT_EQ(hold({.name = "job", .try_once = true}).lease->token(), 2U);
  advance(13s);
  EXPECT_EQ(holder.losses.size(), 1U) << "it finds out at its next renewal";
}

TEST_F(Bystander, BreakAndFreezeChangeNothingWithoutAMajority) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 600s});
  hang(1);
  servers[1]->stop();
  for (const Amendment& change :
       std::vector<Amendment>{BreakHolder{FencingToken{1}}, PutOnHold{}}) {
    const Error why = amend("job", change).error();
    EXPECT_EQ(why.code, Errc::no_quorum);
    EXPECT_THAT(why.text, HasSubstr("(2 of 3 needed)"));
  }
  hang(0);
  advance(3min);
  EXPECT_TRUE(holder.lease->holds());
  EXPECT_TRUE(holder.lease->release(1s));
  EXPECT_TRUE(is_free("job"));
}

TEST_F(Bystander, ADrainWaitsForTheHolderAndNoWaiterGetsTheLockUntilItIsUnfrozen) {
  LeaseRequest& holder = hold({.name = "job"});
  LeaseRequest& waiter = request(new_client(), {.name = "job"});
  ASSERT_TRUE(is_amended(PutOnHold{"repair"}));
  EXPECT_THAT(drain(1min).reason, HasSubstr("on hold, but still held by"));
  EXPECT_THAT(command_took, IsBetween(1min, 61s));
  release_after(20s, holder);
  EXPECT_TRUE(drain(1min).done);
  EXPECT_THAT(command_took, IsBetween(20s, 21s));
  EXPECT_FALSE(waiter.took);
  ASSERT_TRUE(is_amended(LiftHold{}));
  EXPECT_TRUE(await(waiter).lease);
}

TEST_F(Bystander, ADrainEvictsADeadHolderAfterItsLease) {
  hold({.name = "job", .timeout = 30s, .stop_timeout = 10s}).process.kill();
  ASSERT_TRUE(is_amended(PutOnHold{}));
  EXPECT_TRUE(drain(5min).done);
  EXPECT_THAT(command_took, IsBetween(40s, 41s));
  EXPECT_FALSE(is_free("job"));
}

TEST_F(Bystander, ADrainOfALockThatIsNoLongerFrozenDoesNotKeepIt) {
  release_after(5s, hold({.name = "job"}));
  EXPECT_THAT(drain(1min).reason, HasSubstr("unfroze"));
  EXPECT_TRUE(is_free("job"));
}

TEST_F(Bystander, ADistantAmendmentSucceedsWhileAnotherClientUsesTheLockContinuously) {
  Host& distant = add_host(servers);
  ASSERT_EQ(distant.index(), 0U);
  sim.scenario.far_delay = 5ms;
  Process& rival = new_client();
  LeaseRequest* latest = nullptr;
  std::function<void()> take_or_release = [&] {
    if (latest == nullptr) {
      latest = &request(rival, {.name = "job"});
    } else if (latest->lease) {
      release_after(0ms, *std::exchange(latest, nullptr));
    }
    sim.after(20ms, take_or_release);
  };
  take_or_release();
  const Alter rewrite{.change = [](Record same, const ReleaseSpec& spec) {
    same.op = spec.op;
    return Change::write(std::move(same));
  }};
  for (int attempt = 0; attempt < 100; ++attempt) {
    const auto outcome = command<AmendOutcome>(distant, [&](Engine& engine, auto done) {
      return start_amend(engine, "job", rewrite, std::move(done));
    });
    ASSERT_TRUE(outcome) << "attempt " << attempt << ": " << outcome.error().text;
    advance(37ms);
  }
}

}  // namespace
}  // namespace dexlock::sim::bystander_test
