#include "client/admin/admin.hpp"
#include "client/admin/archive_admin.hpp"
#include "client/ops/archived_keys.hpp"
#include "engine_fixture.hpp"
#include "protocol/record/older_keys.hpp"

namespace dexlock::sim::finished_keys_test {
namespace {

class FinishedKeysTest : public EngineTest {
 protected:
  // Puts the keys PREFIX0 (the newest) to PREFIX299 in front of the list.
  void fill(const std::vector<Server*>& group, const std::string& prefix) {
    const auto change = [prefix](Record record, const ReleaseSpec& as) {
      auto hashes = older_keys(record);
      for (int age = 299; age >= 0; --age) {
        hashes.insert(hashes.begin(), job_key_hash(prefix + std::to_string(age)));
      }
      set_older_keys(record, hashes);
      record.op = as.op;
      return Change::write(std::move(record));
    };
    ASSERT_TRUE(command<void>(add_host(group), [&](Engine& engine, auto done) {
      return start_record_writes(engine, {{"mail", change}}, std::move(done));
    }));
  }

  // Returns true if the job has run, and false if it was done already.
  bool runs(const std::vector<Server*>& group, const std::string& key) {
    LeaseRequest& made = await(request(start_process(group), {.name = "mail"}, {.once = key}));
    if (!made.lease) {
      EXPECT_EQ(made.error, Errc::done_already) << made.why;
      advance(1s);
      made.process.exit();
      return false;
    }
    sim.checkers.lock("mail").jobs.on_ended_well(key, FencingToken{made.lease->token()});
    made.lease->note_job_done();
    EXPECT_TRUE(made.lease->release(5s));
    made.process.exit();
    return true;
  }

  std::size_t reset(const std::vector<Server*>& group, const std::string& key) {
    Host& host = add_host(group);
    DrivenEngine engine(start_process(host), host.context(), Process::call_options());
    return reset_finished_keys(engine, "mail", key).value().keys;
  }

  void migrate(const std::vector<Server*>& from, const std::vector<Server*>& to) {
    Host& host = add_host(from);
    Remarks remarks;
    migrate_locks(start_process(host), host.context(), host.context_for(addresses_of(to)), {},
                  {"mail"}, remarks, [](const std::string&, const Result<ChangeOutcome>& outcome) {
                    ASSERT_TRUE(outcome) << outcome.error().text;
                    EXPECT_TRUE(outcome->done) << outcome->reason;
                  });
  }

  // Afterward, the keys old292 to old299 are in the archive.
  void SetUp() override {
    fill(servers, "old");
    ASSERT_TRUE(runs(servers, "first"));
  }

  [[nodiscard]] bool is_listed(const std::string& key) {
    return has_older_key(sim.checkers.lock("mail").newest(), key);
  }
};

TEST_F(FinishedKeysTest, AnArchivedKeyIsSkippedAndLeavesTheLockFree) {
  ASSERT_FALSE(is_listed("old299"));
  EXPECT_FALSE(runs(servers, "old299"));
  EXPECT_TRUE(is_free("mail"));
}

TEST_F(FinishedKeysTest, TheCheckDoesNotCountAgainstAShortWait) {
  sim.network.added_round_trip = 500ms;
  Process& process = new_client();
  ASSERT_TRUE(await(request(process, {.name = "warm"})).lease);
  LeaseRequest& made = await(request(process, {.name = "mail", .wait = 2s}, {.once = "second"}));
  EXPECT_TRUE(made.lease) << made.why;
  EXPECT_GT(made.took, 2s);
}

TEST_F(FinishedKeysTest, AKeyThatWasResetAndRepeatedIsArchivedAgain) {
  EXPECT_EQ(reset(servers, "old299"), 1U);
  EXPECT_EQ(reset(servers, "old299"), 0U);
  EXPECT_TRUE(runs(servers, "old299"));
  for (int job = 0; job < 310; ++job) {
    ASSERT_TRUE(runs(servers, "new" + std::to_string(job)));
  }
  ASSERT_FALSE(is_listed("old299"));
  EXPECT_FALSE(runs(servers, "old299"));
}

TEST_F(FinishedKeysTest, AResetOfAllKeysOutlastsTheNextOverflow) {
  reset(servers, "");
  fill(servers, "later");
  EXPECT_TRUE(runs(servers, "second"));
  EXPECT_FALSE(runs(servers, "later299"));
  EXPECT_TRUE(runs(servers, "old299"));
}

TEST_F(FinishedKeysTest, AnUnreadableRecordStopsTheJobButNoOtherUseOfTheLock) {
  const std::string archive = key_archive(sim.checkers.lock("mail").newest()).id;
  for (Server* server : servers) {
    server->damage(archived_key_name("mail", archive, job_key_hash("old299")));
  }
  const LeaseRequest& made = attempt({.name = "mail", .wait = 30s}, {.once = "old299"});
  EXPECT_FALSE(made.lease);
  EXPECT_THAT(made.why, HasSubstr("cannot find out whether the job is done"));
  advance(5s);
  EXPECT_TRUE(is_free("mail"));
}

TEST_F(FinishedKeysTest, KeysAndResetsMoveWithTheLockAndReturn) {
  const auto others = start_group(3);
  reset(servers, "old298");
  migrate(servers, others);
  EXPECT_EQ(reset(others, "old297"), 1U);
  EXPECT_FALSE(runs(others, "old299"));
  EXPECT_TRUE(runs(others, "old298"));
  migrate(others, servers);
  EXPECT_FALSE(runs(servers, "old299"));
  EXPECT_FALSE(runs(servers, "old298"));
  EXPECT_TRUE(runs(servers, "old297"));
}

TEST_F(FinishedKeysTest, AMigrationKeepsTheKeysOfBothSides) {
  const auto others = start_group(3);
  fill(others, "own");
  ASSERT_TRUE(runs(others, "trial"));
  migrate(servers, others);
  for (const char* key : {"old0", "old299", "own0", "own200", "own299", "trial", "first"}) {
    EXPECT_FALSE(runs(others, key)) << key;
  }
}

TEST_F(FinishedKeysTest, OnlyAnExplicitPruneRemovesOldKeys) {
  Host& admin = add_host(servers);
  const auto prune_keys = [&](std::chrono::seconds idle, const std::string& pattern) {
    const auto pruning =
        prepare_key_pruning(start_process(admin), admin.context(), {.idle = idle}, {pattern});
    return pruning.value()->run().value().removed;
  };
  advance(1h);
  const auto ordinary = prepare_pruning(start_process(admin), admin.context(), {.idle = 0s});
  EXPECT_EQ(ordinary.value()->plan().with_state, 1U);
  EXPECT_EQ(ordinary.value()->run().value().removed, 0U);
  ASSERT_TRUE(runs(servers, "second"));
  EXPECT_EQ(prune_keys(0s, "other"), 0U);
  EXPECT_EQ(prune_keys(30min, "ma*"), kArchiveBatch);
  EXPECT_FALSE(runs(servers, "old291"));
  EXPECT_TRUE(runs(servers, "old299"));
}

}  // namespace
}  // namespace dexlock::sim::finished_keys_test
