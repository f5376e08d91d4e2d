// Reports and prune on etcd, which handle many locks with each transaction.
#include "client/backends/etcd/etcd_page.hpp"

#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "protocol/wire/durable_text.hpp"
#include "unit/etcd_link_place.hpp"
#include "unit/listed_locks.hpp"

namespace dexlock::testing::etcd_page_test {
namespace {

using Names = ListedLocks::Names;

constexpr Ballot kFreedAt{.epoch = 1, .round = 3};

class EtcdPages : public EtcdLinkTest {
 protected:
  EtcdPages() { open(); }

  RemoveRecords add_free_locks(const std::string& prefix, int count) {
    const std::string text = durable_text(
        {.promised = kFreedAt, .accepted = kFreedAt, .value = Record{.count = 1, .op = {"o"}}});
    RemoveRecords all;
    for (int number = 0; number < count; ++number) {
      all.locks.push_back({prefix + std::to_string(number), kFreedAt});
      etcd_.put("/p/lock/" + all.locks.back().name, text);
    }
    return all;
  }

  void add_waiters(const std::string& name, std::uint32_t count) {
    Ticket ticket = post(1, false).ticket;
    for (ticket.number = 1; ticket.number <= count; ++ticket.number) {
      const std::string client = "w" + std::to_string(ticket.number);
      ticket.claim.client = ClientId{client};
      etcd_.put(EtcdKeys{"/p/", name}.ticket(client), ticket_text(ticket));
    }
  }

  ListedLocks list(const std::string& pattern = "*") {
    etcd_.asked.clear();
    return {{where_, pattern}, [this](const ListLocks& question) {
              std::optional<Told> told;
              link_->ask(question, [&](Told answer) { told = std::move(answer); });
              run_until([&] { return told.has_value(); });
              return *told;
            }};
  }

  void expect_same_as_reads(const ListedLocks& listed) {
    listed.expect_same_as([this](const auto& name, const Read& read) { return ask(name, read); });
  }

  AdminResult<std::size_t> remove(const RemoveRecords& step) {
    etcd_.asked.clear();
    return link_->admin([this](const auto& done) { run_until(done); })->remove_locks(where_, step);
  }
};

TEST_F(EtcdPages, ListedStatesEqualReads) {
  add_free_locks("a", 2);
  for (const char* name : {"job", "job+", "job/1", "long-queue"}) {
    const FencingToken token = take(name);
    ask(name, Heartbeat{.token = token, .beat = 7});
  }
  add_waiters("job", 2);
  add_waiters("job/1", 1);
  add_waiters("long-queue", 100);
  etcd_.put("/p/lock/damaged", "damaged");
  etcd_.put("/p/lock/not a name", "");
  take("damaged-beat");
  etcd_.put("/p/beat/damaged-beat#0", "damaged");
  const ListedLocks listed = list();
  EXPECT_EQ(listed.names.size(), 8U);
  EXPECT_EQ(listed.without_state, (Names{"damaged", "damaged-beat"}));
  EXPECT_EQ(listed.locks.at(4).state->tickets.size(), 2U);
  EXPECT_FALSE(listed.locks.at(4).state->beats.empty());
  expect_same_as_reads(listed);
}

TEST_F(EtcdPages, LocksWhoseTicketsMayBeCutOffHaveNoState) {
  add_free_locks("a", 3);
  add_waiters("a1", 600);
  add_waiters("a2", 1);
  const ListedLocks listed = list();
  EXPECT_EQ(listed.without_state, (Names{"a1", "a2"}));
  expect_same_as_reads(listed);
}

TEST_F(EtcdPages, ATransactionReadsManyLocksAndAPrefixSkipsTheOthers) {
  add_free_locks("order/", 1100);
  add_free_locks("jobs/", 2);
  const ListedLocks all = list();
  EXPECT_EQ(all.names.size(), 1102U);
  EXPECT_EQ(all.without_state, Names());
  EXPECT_EQ(etcd_.asked.size(), 11U);
  EXPECT_EQ(list("jobs/*").names, (Names{"jobs/0", "jobs/1"}));
  EXPECT_EQ(etcd_.asked.size(), 2U);
  EXPECT_EQ(list("*/999").names, Names{"order/999"});
  EXPECT_EQ(etcd_.asked.size(), 3U);
}

TEST_F(EtcdPages, NoStateIsListedOnceTheGroupHasChanged) {
  add_free_locks("a", 1);
  etcd_.put("/p/group", etcd_.keys.at("/p/group").value);
  EXPECT_EQ(list().without_state, Names{"a0"});
}

TEST_F(EtcdPages, PruneRemovesManyLocksWithEachTransaction) {
  EXPECT_EQ(remove(add_free_locks("a", 64)), 64U);
  EXPECT_EQ(etcd_.asked.size(), 4U);
  EXPECT_EQ(list().names, Names());
}

TEST_F(EtcdPages, PruneKeepsOnlyTheLocksThatAreUsedMeanwhile) {
  const RemoveRecords step = add_free_locks("a", 32);
  add_waiters("a3", 1);
  etcd_.refuse = [this](const EtcdTxn& txn) {
    if (txn.deletes.size() > 32) {
      add_waiters("a20", 1);
    }
    return std::nullopt;
  };
  EXPECT_EQ(remove(step), 30U);
  EXPECT_EQ(list().names, (Names{"a20", "a3"}));
}

TEST_F(EtcdPages, PruneReportsARefusedRemoval) {
  etcd_.refuse = [](const EtcdTxn& txn) {
    return txn.reads() ? std::nullopt : std::optional(Kind::denied);
  };
  EXPECT_EQ(remove(add_free_locks("a", 40)).error().kind, FaultKind::denied);
}

}  // namespace
}  // namespace dexlock::testing::etcd_page_test
