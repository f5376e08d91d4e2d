// Inputs of a session that the simulator's scenarios rarely or never produce.
#include <gtest/gtest.h>

#include "base/fields.hpp"
#include "cluster.hpp"
#include "protocol/record/agreement.hpp"

namespace dexlock::session_rare_paths_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

struct SessionRarePaths : testing::Test {
  std::size_t add(const std::string& name, const std::string& job = "") {
    const std::size_t client = cluster.add(name);
    cluster.client(client).setup.queues = true;
    cluster.client(client).setup.job = job;
    cluster.start(client);
    return client;
  }
  std::size_t asking(const std::string& name) {
    const std::size_t client = add(name);
    cluster.acquire(client);
    cluster.run_for(Nanoseconds(0));
    return client;
  }
  // Changes the record on every server without changing its ballot.
  void edit_records(const std::function<void(Record&)>& edit) {
    for (std::size_t server = 0; server < 3; ++server) {
      Record record = cluster.server(server).durable.value;
      edit(record);
      cluster.server(server).durable.value = record;
    }
  }
  State state(std::size_t at) {
    const auto& server = cluster.server(at);
    return state_of(server.durable, server.soft, server.boot);
  }

  FakeCluster cluster{3};
};

TEST_F(SessionRarePaths, TheLockIsLostWhenTheHeartbeatNumbersRunOut) {
  const auto a = asking("a");
  Saved saved = cluster.session(a).saved();
  saved.beat = kSmallNumberMax;
  cluster.client(a).saved = saved_text(saved);
  cluster.start(a);
  cluster.renew(a);
  EXPECT_EQ(cluster.count<Lost>(a), 1U);
  EXPECT_TRUE(cluster.wire.empty());
}

TEST_F(SessionRarePaths, AHolderStopsAtAnAlarmDuringAWrite) {
  const auto a = asking("a");
  cluster.store(a, "value");
  cluster.deliver_all([](const auto& m) { return !FakeCluster::asking<Accept>()(m); });
  const AttemptId attempt = cluster.wire.front().attempt;
  const Answer alarm{Verdict::two_values, state(0)};
  const auto output = cluster.session(a).on_reply(0, attempt, alarm, cluster.clock(a));
  ASSERT_EQ(output.events.size(), 2U);
  EXPECT_TRUE(std::holds_alternative<Lost>(output.events[0]));
  EXPECT_TRUE(std::holds_alternative<AlarmRaised>(output.events[1]));
  EXPECT_FALSE(cluster.holds(a));
}

TEST_F(SessionRarePaths, AHolderRecordsItsStart) {
  const auto a = asking("a");
  cluster.session(a).set_wall_time(WallTime(seconds(1'800'000'000)));
  const auto output = cluster.session(a).mark_start(cluster.clock(a));
  for (const Send& send : output.sends) {
    cluster.post({.client = a,
                  .server = send.server,
                  .process = cluster.client(a).process,
                  .attempt = send.attempt,
                  .request = send.request,
                  .reply = {}});
  }
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(cluster.count<Stored>(a), 1U);
  EXPECT_NE(record_text(cluster.session(a).record()).find("1800000000"), std::string::npos);
}

TEST_F(SessionRarePaths, AReleaseEndsAtARecordWithANewerFormat) {
  const auto a = asking("a");
  cluster.start(a);  // The new process has no promise, so it reads the record.
  edit_records([](Record& record) { record.version = kRecordVersion + 1; });
  cluster.release(a);
  cluster.run_for(seconds(1));
  EXPECT_EQ(cluster.count<Closed>(a), 1U);
  EXPECT_EQ(cluster.count<Released>(a), 0U);
}

TEST_F(SessionRarePaths, AHandoverReachesANamedWaiterThatPromisesOmit) {
  const auto a = asking("a");
  asking("b");
  for (std::size_t server = 0; server < 3; ++server) {
    cluster.server(server).soft.tickets.at(0).ttl = kTicketOfSleeper;
    cluster.tell(a, server);
    cluster.server(server).soft.tickets.clear();
  }
  cluster.hand_over(a, ClientId{"b"});
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(cluster.count<HandedOver>(a), 1U);
}

TEST_F(SessionRarePaths, AWaiterThatIsFarBackWakesUpIfItsPostFails) {
  asking("a");
  asking("head");
  const auto b = add("b");
  cluster.post = [&](FakeCluster::Message message) {
    if (auto* answer = message.reply ? std::get_if<Answer>(&*message.reply) : nullptr) {
      answer->state.queue = QueueSummary{.length = 100, .last_number = 100, .position = {}};
    }
    cluster.wire.push_back(std::move(message));
  };
  cluster.acquire(b);
  cluster.deliver_all([](const auto& m) { return !FakeCluster::asking<Post>()(m); });
  const Nanoseconds soon = cluster.clock(b).boot + cluster.client(b).setup.poll_max;
  EXPECT_GT(cluster.session(b).wake_at(), soon);
  for (std::size_t server = 0; server < 3; ++server) {
    cluster.server(server).up = false;
    cluster.server(server).refuses = true;
  }
  cluster.deliver_all(FakeCluster::any());
  EXPECT_EQ(cluster.session(b).wake_at(), soon);
}

// The waiter arrived in a burst, so the queue was still short when it posted its ticket.
TEST_F(SessionRarePaths, AWaiterLearnsItsPositionBeforeItSleeps) {
  asking("a");
  asking("head");
  const auto b = asking("b");
  int reads = 0;
  cluster.post = [&](FakeCluster::Message message) {
    auto* answer = message.reply ? std::get_if<Answer>(&*message.reply) : nullptr;
    if (answer != nullptr && message.client == b) {
      answer->state.tickets.resize(1);
      answer->state.queue = QueueSummary{.length = 1000, .last_number = 1000, .position = {}};
      if (std::holds_alternative<Post>(message.request)) {
        answer->state.queue->position = kQueueHead;
      } else if (message.server == 0) {
        ++reads;
      }
    }
    cluster.wire.push_back(std::move(message));
  };
  cluster.run_for(seconds(10));
  EXPECT_GE(reads, 5);
  EXPECT_LE(reads, 15);
}

// A server before version 0.5.0 casts a fast vote even if the job has just been completed.
TEST_F(SessionRarePaths, AGrantOfAJobThatIsDoneIsReleased) {
  cluster.fast_ballots = true;
  const auto a = add("a", "job");
  int votes = 0;
  cluster.post = [&](FakeCluster::Message message) {
    auto* answer = message.reply ? std::get_if<Answer>(&*message.reply) : nullptr;
    if (answer != nullptr && std::holds_alternative<Fast>(message.request)) {
      Record record = answer->state.value;
      record.done.push_back(DoneJob{.key = "job", .token = FencingToken{1}});
      answer->state.value = record;
      ++votes;
    }
    cluster.wire.push_back(std::move(message));
  };
  cluster.acquire(a);
  cluster.deliver_all([](const auto& m) {
    return m.server == 0 || !m.reply || !std::holds_alternative<Fast>(m.request);
  });
  State later = state(0);  // It replaces that server's vote, so only the proposer counts all three.
  later.accepted = later.promised = Ballot{.epoch = 1, .round = 5};
  cluster.tell(a, 0, later);
  cluster.run_for(seconds(1));
  EXPECT_EQ(votes, 3);
  EXPECT_EQ(cluster.count<AlreadyDone>(a), 1U);
  EXPECT_EQ(cluster.count<Granted>(a), 0U);
  EXPECT_EQ(cluster.count<Released>(a), 1U);
}

TEST_F(SessionRarePaths, AChosenGrantIsWrittenBackUnchangedWhileAReservationIsWatched) {
  const auto a = add("a");
  const auto b = asking("b");
  cluster.release(b);
  cluster.run_for(Nanoseconds(0));
  const Reservation expired{.key = "other", .renewal = ReservationRenewal{.mark = "mark"}};
  edit_records([&](Record& record) { record.reservations.push_back(expired); });
  cluster.view(a);
  cluster.run_for(Nanoseconds(0));
  cluster.acquire(a);
  cluster.deliver_all(
      [](const auto& m) { return !m.reply || !std::holds_alternative<Accept>(m.request); });
  cluster.drop(FakeCluster::any());  // The grant is chosen, but the client does not learn that.
  const Record granted = cluster.server(0).durable.value;
  cluster.session(a).set_attempt_limit(milliseconds(100));
  cluster.run_for(milliseconds(200));
  EXPECT_EQ(cluster.count<Granted>(a), 1U);
  EXPECT_EQ(cluster.session(a).record(), granted);
}

}  // namespace
}  // namespace dexlock::session_rare_paths_test
