// What the link to etcd tells of changes, and what it saves by it.
#include "client/backends/etcd/etcd_watcher.hpp"

#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "unit/etcd_link_place.hpp"

namespace dexlock::testing::etcd_watcher_test {
namespace {

class EtcdLinkWatches : public EtcdLinkTest {
 protected:
  void watch(const std::string& name) {
    link_->watch(where_, name, {"w"}, [this](const Answer& answer) { news_.push_back(answer); });
    run_until([&] { return !news_.empty(); });  // what was before
    news_.clear();
  }

  std::vector<Answer> news_;
};

TEST_F(EtcdLinkWatches, TellsWhatChanged) {
  open();
  watch("x");
  const FencingToken token = take("x");
  ASSERT_EQ(etcd_.streams.size(), 1U);
  etcd_.streams[0]->tell(EtcdNews::Kind::changed, "/p/lock/x");
  run_until([&] { return !news_.empty(); });
  EXPECT_NE(news_[0].state.value->find(token), nullptr);
  link_->unwatch("x", {"w"});
  news_.clear();
  etcd_.streams[0]->tell(EtcdNews::Kind::changed, "/p/lock/x");
  turn();
  EXPECT_TRUE(news_.empty());
  link_->watch(where_, "y", {"w"}, [](const Answer&) {});
  run_until([&] { return !etcd_.streams[0]->watched.contains("/p/lock/x"); });
}

// Of many who wait, a change of holders concerns the next few.
TEST_F(EtcdLinkWatches, TellsNothingToOneFarBehindInLineUntilTheLockIsFreeOrItsOwn) {
  open();
  const auto queue_up = [&](const std::string& client, std::uint32_t number) {
    Post waits = post(1, false);
    waits.ticket.number = number;
    waits.ticket.claim.client = {client};
    ask("x", waits);
  };
  for (std::uint32_t number = 1; number <= 6; ++number) {
    queue_up("c" + std::to_string(number), number);
  }
  queue_up("w", 7);
  watch("x");
  const auto change_to = [&](const std::string& client) {
    const Reply seen = ask("x", Read{});
    const State& state = std::get<Answer>(seen).state;
    const Ballot mine{1, state.promised.round + 1, {1, 1}, 0};
    const Reply promise = ask("x", Prepare{.ballot = mine});
    Record record{.count = record_of(std::get<Answer>(promise).state).count + 1, .op = {"o"}};
    if (!client.empty()) {
      record.holders.push_back(
          {.token = {record.count}, .client = {client}, .op = {"o"}, .terms = {}, .who = "me"});
    }
    ask("x", Accept{.ballot = mine, .value = record});
    etcd_.streams[0]->tell(EtcdNews::Kind::changed, "/p/lock/x");
    turn();
    turn();
    return !std::exchange(news_, {}).empty();
  };
  EXPECT_FALSE(change_to("c1"));
  EXPECT_TRUE(change_to("w")) << "its own";
  queue_up("w", 8);
  EXPECT_TRUE(change_to("c2")) << "not any more";
  EXPECT_FALSE(change_to("c3")) << "fourth in line, for who has had the lock waits no more";
  EXPECT_TRUE(change_to("")) << "free";
  EXPECT_TRUE(change_to("c4")) << "third in line";
}

TEST_F(EtcdLinkWatches, TheWaitersOfALongQueueShareTheirReads) {
  open();
  for (std::uint32_t number = 1; number <= kTicketsPerReplyMax + 1; ++number) {
    Post waits = post(1, false);
    waits.ticket.claim.client = {"c" + std::to_string(number)};
    ask("x", waits);
  }
  etcd_.asked.clear();
  std::size_t answers = 0;
  for (int reader = 0; reader < 20; ++reader) {
    link_->request(where_, "x", Read{},
                   [&](const Reply& reply) { answers += std::holds_alternative<Answer>(reply); });
  }
  run_until([&] { return answers == 20; });
  EXPECT_EQ(etcd_.asked.size(), 1U);
}

// Nothing is read for what the stream has told, but for the heir, who has to know who waits.
TEST_F(EtcdLinkWatches, ReadsForTheHeirOnly) {
  open();
  watch("x");
  const FencingToken token = take("x");
  etcd_.asked.clear();
  etcd_.streams[0]->tell(EtcdNews::Kind::changed, "/p/lock/x");
  run_until([&] { return !news_.empty(); });
  EXPECT_NE(news_[0].state.value->find(token), nullptr);
  EXPECT_TRUE(etcd_.asked.empty());
  news_.clear();
  link_->watch(where_, "x", {"c"}, [&](const Answer& answer) { news_.push_back(answer); });
  run_until([&] { return !news_.empty(); });
  EXPECT_NE(news_[0].state.value->find(token), nullptr);
  EXPECT_TRUE(etcd_.asked.empty()) << "the stream has told it";
  etcd_.put("/p/lock/x", etcd_.keys.at("/p/lock/x").value);  // as if it had been handed over now
  etcd_.streams[0]->tell(EtcdNews::Kind::changed, "/p/lock/x");
  run_until([&] { return !etcd_.asked.empty(); });
}

// Who queues is told of what comes after what it has read, without reading it once more.
TEST_F(EtcdLinkWatches, WatchesAtOnceFromWhatWasReadWhenSomebodyQueues) {
  open();
  ask("x", Read{});
  link_->watch(where_, "x", {"abc"}, [this](const Answer& answer) { news_.push_back(answer); });
  EXPECT_TRUE(etcd_.streams.empty());
  etcd_.asked.clear();
  ask("x", post(1, false));
  ASSERT_EQ(etcd_.streams.size(), 1U);
  EXPECT_EQ(etcd_.asked.size(), 1U) << "the ticket";
  take("y");
  etcd_.put("/p/lock/x", etcd_.keys.at("/p/lock/y").value);
  etcd_.streams[0]->tell(EtcdNews::Kind::changed, "/p/lock/x");
  run_until([&] { return !news_.empty(); });
}

// Who inherited a lock and has done with it at once saves the write of a renewal.
TEST_F(EtcdLinkTest, TheFirstRenewalOfAnInheritedLockMayBeSaved) {
  open();
  const std::string name = "x";
  ask(name, post(1, false));
  const Ballot first{1, 1, {1, 1}, 0};
  const Reply promise = ask(name, Prepare{.ballot = first});
  Record record{.count = record_of(std::get<Answer>(promise).state).count + 1, .op = {"o"}};
  const FencingToken token{record.count};
  record.holders.push_back(
      {.token = token, .client = {"abc"}, .op = {"o"}, .terms = {}, .ticket = 1, .who = "me"});
  ask(name, Accept{.ballot = first, .value = record});
  const Ballot second{1, 2, {1, 1}, 0};
  ask(name, Prepare{.ballot = second});
  etcd_.asked.clear();
  std::optional<Reply> renewed;
  link_->request(where_, name, Heartbeat{token, 1, first},
                 [&](Reply got) { renewed = std::move(got); });
  ask(name, Accept{.ballot = second, .value = Record{.count = record.count, .op = {"end"}}});
  run_until([&] { return renewed.has_value(); });
  EXPECT_EQ(etcd_.asked.size(), 1U);
  EXPECT_EQ(std::get<Answer>(*renewed).verdict, Verdict::gone);
}

TEST_F(EtcdLinkTest, TicketsShareALeaseWhileItIsYoung) {
  open();
  for (std::uint32_t refresh = 1; refresh <= 5; ++refresh) {
    ask("x", post(refresh, false));
    ask("y", post(refresh, false));
  }
  EXPECT_EQ(etcd_.grants, 1U);
  etcd_.leases.clear();  // it has ended before its time
  ask("x", post(6, false));
  EXPECT_EQ(etcd_.grants, 2U);
  EXPECT_TRUE(etcd_.leases.contains(etcd_.keys.at("/p/wait/x#abc").lease));
}

TEST_F(EtcdLinkWatches, BelievesNoStreamOfAnotherCluster) {
  open();
  watch("x");
  take("x");
  etcd_.clusters[0] = 8;
  etcd_.streams[0]->tell(EtcdNews::Kind::changed, "/p/lock/x");
  EXPECT_TRUE(news_.empty());
  run_until([&] { return !news_.empty(); });
  EXPECT_EQ(etcd_.streams_opened, 2U);
  EXPECT_NE(etcd_.streams[0]->endpoint, 0U);
}

// etcd would tell of it, but later than reading does.
TEST_F(EtcdLinkWatches, ReadsOnceWhatMayHaveChangedBeforeTheStreamWatched) {
  open();
  const FencingToken token = take("x");
  link_->watch(where_, "x", {"w"}, [this](const Answer& answer) { news_.push_back(answer); });
  etcd_.put("/p/other", "");
  ask("x", post(1, false));
  run_until([&] { return !news_.empty(); });
  EXPECT_NE(news_[0].state.value->find(token), nullptr);
  ASSERT_EQ(etcd_.streams_opened, 1U);
  const std::int64_t id = etcd_.streams[0]->watched.at("/p/lock/x");
  turn();
  EXPECT_EQ(etcd_.streams[0]->watched.at("/p/lock/x"), id) << "it goes on watching anew";
  EXPECT_EQ(news_.size(), 1U);
}

TEST_F(EtcdLinkWatches, ReadsAgainWhatCouldNotBeRead) {
  open();
  watch("x");
  take("x");
  etcd_.spoil = [](EtcdOutcome& outcome) { outcome.ranges[0] = {{"/p/lock/x", "odd", 1, 1}}; };
  etcd_.streams[0]->handler({EtcdNews::Kind::missed, etcd_.streams[0]->watched.at("/p/lock/x")});
  const std::size_t asked = etcd_.asked.size();
  run_until([&] { return etcd_.asked.size() > asked; });
  turn();
  EXPECT_TRUE(news_.empty());
  etcd_.spoil = nullptr;
  run_until([&] { return !news_.empty(); });
  EXPECT_FALSE(news_[0].state.value->is_free());
}

TEST_F(EtcdLinkWatches, WatchesManyByOneStream) {
  open();
  watch("x");
  watch("y");
  EXPECT_EQ(etcd_.streams_opened, 1U);
  EXPECT_EQ(etcd_.streams[0]->watched.size(), 2U);
}

TEST_F(EtcdLinkWatches, TellsWhatItMissedWhenTheStreamEnds) {
  open();
  watch("x");
  take("x");  // of which the stream says nothing
  etcd_.streams[0]->handler({EtcdNews::Kind::over, 0, {}});
  run_until([&] { return !news_.empty(); });
  EXPECT_FALSE(news_[0].state.value->is_free());
  ASSERT_EQ(etcd_.streams.size(), 1U);
  EXPECT_NE(etcd_.streams[0]->endpoint, 0U) << "another endpoint";
}

TEST_F(EtcdLinkWatches, TellsWhatWasForgottenByCompaction) {
  open();
  watch("x");
  take("x");
  etcd_.streams[0]->tell(EtcdNews::Kind::missed, "/p/lock/x");
  run_until([&] { return !news_.empty(); });
  EXPECT_FALSE(news_[0].state.value->is_free());
  EXPECT_EQ(etcd_.streams_opened, 1U);
}

TEST_F(EtcdLinkWatches, FollowsToAnotherEndpointWhenItsOwnDoesNotAnswer) {
  open();
  watch("x");
  etcd_.troubles = {{0, Kind::unknown}};
  ask("y", Read{});
  run_until([&] { return etcd_.streams_opened == 2; });
  EXPECT_EQ(etcd_.streams[0]->endpoint, 1U);
}

}  // namespace
}  // namespace dexlock::testing::etcd_watcher_test
