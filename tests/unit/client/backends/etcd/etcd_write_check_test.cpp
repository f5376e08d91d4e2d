// The write check behind `status` and `doctor`, on an etcd cluster that has no group yet.
#include "unit/etcd_link_place.hpp"

namespace dexlock::testing::etcd_write_check_test {
namespace {

class EtcdWriteCheckTest : public EtcdLinkTest {
 protected:
  EtcdWriteCheckTest() {
    looks_ = true;
    make();
    link_->open();
    turn();
  }

  Told query(const Question& question) {
    std::optional<Told> result;
    link_->ask(question, [&](Told got) { result = std::move(got); });
    run_until([&] { return result.has_value(); });
    return result.value();
  }

  void refuse_writes(const std::string& prefix, Kind kind) {
    etcd_.refuse = [=](const EtcdTxn& txn) {
      const auto matches = [&](const EtcdPut& put) { return put.key.starts_with(prefix); };
      return std::ranges::any_of(txn.puts, matches) ? std::optional(kind) : std::nullopt;
    };
  }
};

TEST_F(EtcdWriteCheckTest, WritesAndLeavesNoKey) {
  etcd_.troubles = {{0, Kind::unknown}};
  EXPECT_TRUE(std::holds_alternative<CommitTook>(query(TryCommit{})));
  EXPECT_GT(etcd_.revision, 1);
  EXPECT_TRUE(etcd_.keys.empty());
}

TEST_F(EtcdWriteCheckTest, NeedsEveryPermissionThatAFirstLockNeeds) {
  for (const char* prefix : {"/p/lock/", "/p/beat/", "/p/wait/", "/p/past/", "/p/group"}) {
    refuse_writes(prefix, Kind::denied);
    EXPECT_EQ(std::get<Fault>(query(TryCommit{})).kind, FaultKind::denied) << prefix;
  }
}

TEST_F(EtcdWriteCheckTest, ReportsAFullCluster) {
  refuse_writes("/p/", Kind::full);
  EXPECT_EQ(std::get<Fault>(query(TryCommit{})).kind, FaultKind::full);
}

TEST_F(EtcdWriteCheckTest, AnInterruptedCheckLeavesOnlyHiddenKeysThatExpire) {
  etcd_.refuse = [](const EtcdTxn& txn) {
    return txn.deletes.empty() ? std::nullopt : std::optional(Kind::unknown);
  };
  EXPECT_EQ(std::get<Fault>(query(TryCommit{})).kind, FaultKind::unreachable);
  ASSERT_FALSE(etcd_.keys.empty());
  for (const auto& [key, entry] : etcd_.keys) {
    EXPECT_NE(entry.lease, 0) << key;
  }
  EXPECT_TRUE(std::get<Keys>(query(ListKeys{})).names.empty());
}

}  // namespace
}  // namespace dexlock::testing::etcd_write_check_test
