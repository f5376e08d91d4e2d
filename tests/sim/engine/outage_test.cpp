// A holder uses its whole lease, one reset fails nothing, and the limits of queries follow the
// servers' delay.
#include "client/admin/blocking_queries.hpp"
#include "engine_fixture.hpp"

namespace dexlock::sim::outage_test {
namespace {

using std::chrono::milliseconds;

// SSH servers have the longest pauses between attempts to connect.
class Outage : public EngineTest {
 protected:
  Outage() { servers = start_group(3, ServerType::ssh); }

  std::uint64_t connections() { return sim.counts.of(Seen::connections); }

  // The outage begins at `begin`, and ends shortly before a guarded command would be stopped.
  // Returns true if the lease is renewed before that moment.
  bool survives(milliseconds timeout, Nanoseconds begin, const std::function<void(Host&)>& fail,
                const std::function<void(Host&)>& recover) {
    LeaseRequest& job = hold({.name = "job" + std::to_string(++jobs_), .timeout = timeout});
    advance(begin);
    fail(job.process.host());
    advance(100ms);
    const Nanoseconds stop = sim.now() + job.lease->remaining() - timeout / 10;
    advance(stop - 1200ms - sim.now());
    recover(job.process.host());
    const bool is_renewed =
        advance_until([&] { return job.lease->remaining() > timeout / 2; }, stop - sim.now());
    job.process.kill();
    return is_renewed;
  }

  void for_servers(void (Server::*action)()) {
    for (Server* server : servers) {
      (server->*action)();
    }
  }

 private:
  int jobs_ = 0;
};

TEST_F(Outage, AHolderFindsServersThatAcceptConnectionsAgain) {
  for (const milliseconds timeout : {5000ms, 10'000ms, 30'000ms, 3'600'000ms}) {
    for (int twentieth = 0; twentieth < 8; ++twentieth) {
      EXPECT_TRUE(survives(
          timeout, timeout * twentieth / 20, [&](Host&) { for_servers(&Server::stop); },
          [&](Host&) { for_servers(&Server::start); }))
          << timeout.count() << " ms, " << twentieth;
    }
  }
}

TEST_F(Outage, AHolderFindsServersAfterAPartition) {
  const auto cut_all = [&](Host& host) {
    std::ranges::for_each(servers, [&](Server* server) { cut(host, *server); });
    for_servers(&Server::reset_connections);
  };
  const auto mend_all = [&](Host& host) {
    std::ranges::for_each(servers, [&](Server* server) { mend(host, *server); });
  };
  for (const milliseconds timeout : {10'000ms, 30'000ms, 300'000ms}) {
    for (int twentieth = 0; twentieth < 8; ++twentieth) {
      EXPECT_TRUE(survives(timeout, timeout * twentieth / 20, cut_all, mend_all))
          << timeout.count() << " ms, " << twentieth;
    }
  }
}

TEST_F(Outage, AThousandHoldersNeedNoMoreConnectionsThanAFew) {
  Process& process = new_client();
  std::vector<LeaseRequest*> jobs;
  for (int number = 0; number < 1000; ++number) {
    jobs.push_back(&request(process, {.name = "job" + std::to_string(number)}));
  }
  await(*jobs.back());
  advance(7s);
  const std::uint64_t before = connections();
  for_servers(&Server::stop);
  advance(18s);
  for_servers(&Server::start);
  advance(1min);
  EXPECT_EQ(std::ranges::count_if(jobs, [](auto* job) { return job->lease->holds(); }), 1000);
  EXPECT_LE(connections() - before, 3U * 20);
}

TEST_F(Outage, ASingleTrySurvivesAResetAtAnyMoment) {
  sim.network.added_round_trip = 20ms;
  for (auto at = 1ms; at < 150ms; at += 3ms) {
    LeaseRequest& job = request(new_client(), {.name = "job", .try_once = true});
    advance(at);
    for_servers(&Server::reset_connections);
    ASSERT_TRUE(await(job).lease) << at.count() << " ms: " << job.why;
    ASSERT_TRUE(job.lease->release(5s));
    job.process.exit();
  }
}

TEST_F(Outage, ASingleTryStillGivesUpQuicklyIfTheServersAreDown) {
  for_servers(&Server::stop);
  const LeaseRequest& job = attempt({.name = "job", .try_once = true});
  EXPECT_EQ(job.error, Errc::no_quorum);
  EXPECT_LT(job.took, 200ms);
}

TEST_F(Outage, AnAmendmentWaitsForASlowLoginButNotForever) {
  sim.network.time_to_connect = 25s;
  EXPECT_TRUE(amend("job", PutOnHold{"note"}));
  sim.network.time_to_connect = 1h;
  EXPECT_EQ(amend("job", LiftHold{}).error().code, Errc::no_quorum);
  EXPECT_THAT(command_took, IsBetween(29s, 31s));
}

TEST_F(Outage, OneQuickServerDoesNotShortenTheWaitForSlowLogins) {
  for (const Nanoseconds delay : {12s, 20s, 27s}) {
    hang(2);
    sim.after(delay, [&] { hang(0); });
    EXPECT_TRUE(amend("job" + std::to_string(delay.count()), PutOnHold{"note"})) << delay;
    advance(1min);
  }
  hang(2);
  EXPECT_EQ(amend("job", LiftHold{}).error().code, Errc::no_quorum);
  EXPECT_THAT(command_took, IsBetween(29s, 31s));
}

TEST_F(Outage, OneQuickServerDoesNotShortenASingleTry) {
  for (const Nanoseconds delay : {4s, 8s, 14s}) {
    hang(2);
    sim.after(delay, [&] { hang(0); });
    EXPECT_TRUE(is_free("job")) << delay;
    advance(1min);
  }
  hang(2);
  const LeaseRequest& job = attempt({.name = "job", .try_once = true});
  EXPECT_EQ(job.error, Errc::no_quorum);
  EXPECT_LE(job.took, 16s);
}

TEST_F(Outage, AQuickServerWithoutAVoteDoesNotShortenTheWaitForASlowLogin) {
  servers[2]->wipe();
  hang(1);
  sim.after(20s, [&] { hang(0); });
  EXPECT_TRUE(amend("job", PutOnHold{"note"}));
}

class Queries : public Outage {
 protected:
  static constexpr QueryLimits kLimits{.answer = 10s, .connect = 10s};

  BlockingQueries& open(const QueryLimits& limits) {
    Process& process = new_client();
    queries_.emplace(process, process.host().context().config, std::nullopt, limits);
    queries_->connect();
    return *queries_;
  }
  // Returns the number of servers that answer. `meanwhile` runs while the reads are under way.
  static int read_all(
      BlockingQueries& queries, const std::function<void()>& meanwhile = [] {}) {
    int answers = 0;
    for (const std::size_t server : queries.voters()) {
      queries.read(server, "job", [&answers](const Reply& reply) {
        answers += std::holds_alternative<Answer>(reply) ? 1 : 0;
      });
    }
    meanwhile();
    queries.settle();
    return answers;
  }
  void TearDown() override {
    queries_.reset();
    Outage::TearDown();
  }

 private:
  std::optional<BlockingQueries> queries_;
};

TEST_F(Queries, WaitForSlowLoginsAndRepliesUnlessTheLimitsAreStrict) {
  sim.network.added_round_trip = 12s;
  EXPECT_EQ(read_all(open(kLimits)), 3);
  EXPECT_EQ(read_all(open({.answer = 10s, .connect = 10s, .is_strict = true})), 0);
}

TEST_F(Queries, DoNotWaitLongForAHungMinority) {
  hang(1);
  const Nanoseconds began = sim.now();
  EXPECT_EQ(read_all(open(kLimits)), 2);
  EXPECT_LT(sim.now() - began, 16s);
}

TEST_F(Queries, ThatAreLiveUseALoginWhichExceedsItsLimit) {
  sim.network.time_to_connect = 25s;
  BlockingQueries& queries = open({.answer = 2s, .connect = 200ms, .login = 10s, .is_live = true});
  for (int second = 0; second < 26; ++second) {
    queries.pause(800ms);
    queries.connect();
  }
  EXPECT_EQ(read_all(queries), 3);
}

TEST_F(Queries, RepeatAReadAfterOneReset) {
  BlockingQueries& queries = open(kLimits);
  EXPECT_EQ(read_all(queries, [&] { for_servers(&Server::reset_connections); }), 3);
  EXPECT_EQ(read_all(queries, [&] { for_servers(&Server::reset_connections); }), 0);
}

}  // namespace
}  // namespace dexlock::sim::outage_test
