// Checksums in the native store, and the check of its pages.
#include <lmdb.h>

#include <cstdlib>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "embedded_store_fixture.hpp"
#include "store/sealed_store.hpp"
#include "stored_files.hpp"

namespace dexlock::embedded_store_fixture::checked_table_test {
namespace {

class CheckedTableTest : public EmbeddedStoreTest {
 protected:
  [[nodiscard]] fs::path data() const { return path() / "records" / "data.mdb"; }

  void write_three_locks() const {
    const Store store = open_store(path());
    for (const std::string name : {"ant", "bee", "cat"}) {
      ASSERT_TRUE(write(*store, name, {.durable = "=" + name + "1000", .soft = name + "-beat"}));
    }
  }

  // Writes records as a released program does, without checksums.
  void write_as_released(const std::map<std::string, std::string>& records) const {
    MDB_env* env = nullptr;
    MDB_txn* txn = nullptr;
    MDB_dbi dbi = 0;
    ASSERT_EQ(mdb_env_create(&env), 0);
    ASSERT_EQ(mdb_env_open(env, (path() / "records").c_str(), MDB_NOTLS, 0600), 0);
    ASSERT_EQ(mdb_txn_begin(env, nullptr, 0, &txn), 0);
    ASSERT_EQ(mdb_dbi_open(txn, nullptr, 0, &dbi), 0);
    for (const auto& [name, text] : records) {
      MDB_val key{name.size(), const_cast<char*>(name.data())};
      MDB_val value{text.size(), const_cast<char*>(text.data())};
      ASSERT_EQ(mdb_put(txn, dbi, &key, &value, 0), 0);
    }
    ASSERT_EQ(mdb_txn_commit(txn), 0);
    mdb_env_close(env);
  }

  [[nodiscard]] std::string durable(const std::string& name) const {
    return open_store(path())->read(name).value().durable.value_or("absent");
  }
};

TEST_F(CheckedTableTest, ADamagedTextAffectsOnlyItsLock) {
  write_three_locks();
  ASSERT_GT(replace_bytes(data(), "=bee1000", "=bee9000"), 0U);
  EXPECT_EQ(durable("bee"), kDamagedText);
  EXPECT_EQ(durable("cat"), "=cat1000");
  EXPECT_EQ(durable("bed"), "absent");
  expect_refused(open_store(path())->check(), Errc::store_damaged, "damaged records");
}

TEST_F(CheckedTableTest, ARecordWithADamagedKeyDoesNotVanish) {
  write_three_locks();
  ASSERT_GT(replace_bytes(data(), "bee=", "bed="), 0U);
  EXPECT_EQ(durable("bee"), kDamagedText);
  EXPECT_EQ(durable("bed"), kDamagedText);
  EXPECT_EQ(durable("ant"), "=ant1000");
}

TEST_F(CheckedTableTest, DamageIsFoundWhileTheStoreIsOpen) {
  write_three_locks();
  const Store store = open_store(path());
  ASSERT_EQ(store->set_meta_once("group", "members"), "members");
  ASSERT_GT(replace_bytes(data(), "=bee1000", "=bee9000"), 0U);
  EXPECT_EQ(store->read("bee").value().durable, kDamagedText);
  ASSERT_GT(replace_bytes(data(), "members", "numbers"), 0U);
  expect_refused(store->meta("group"), Errc::store_damaged, "checksum");
}

TEST_F(CheckedTableTest, ADamagedHeartbeatReplacesTheVolatileTable) {
  write_three_locks();
  const Store store = open_store(path());
  const std::string boot = store->boot();
  ASSERT_GT(replace_bytes(soft_directory(path(), store) / "data.mdb", "bee-beat", "bee-boat"), 0U);
  const Cell cell = store->read("bee").value();
  EXPECT_EQ(cell.durable, "=bee1000");
  EXPECT_FALSE(cell.soft);
  EXPECT_NE(cell.boot, boot);
}

TEST_F(CheckedTableTest, SealedRecordsAreVerified) {
  write_three_locks();
  {
    const Store store = open_store(path());
    ASSERT_TRUE(store->set_meta_once("active", "yes"));
    ASSERT_TRUE(store->seal("group", "active",
                            [](const auto&) { return std::optional<std::string>("next"); }));
  }
  ASSERT_GT(replace_bytes(path() / "sealed" / "data.mdb", "=ant1000", "=ant9000"), 0U);
  ASSERT_GT(replace_bytes(path() / "sealed" / "data.mdb", "bee=", "b e="), 0U);
  std::string found;
  ASSERT_TRUE(SealedStore::open(path()).value()->walk_after(
      "", [&](std::string_view key, std::string_view text, const auto&) {
        found.append(key).append(text).append(" ");
        return true;
      }));
  EXPECT_EQ(found, "ant! bee! cat=cat1000 ");
}

// There are enough long names that the checksums are added in several commits.
TEST_F(CheckedTableTest, RecordsOfAReleasedProgramAreAcceptedAndGetChecksums) {
  write_three_locks();
  std::map<std::string, std::string> records{{"bee", "=bee2000"}, {"zebra", "=zebra1000"}};
  for (int i = 0; i < 10'000; ++i) {
    records[std::string(195, 'm') + std::to_string(i)] = "text";
  }
  write_as_released(records);
  EXPECT_EQ(durable("bee"), "=bee2000");
  EXPECT_TRUE(open_store(path())->check());
  ASSERT_GT(replace_bytes(data(), "=zebra1000", "=zebra9000"), 0U);
  EXPECT_EQ(durable("zebra"), kDamagedText);
}

// LMDB would silently use the commit before the last one.
TEST_F(CheckedTableTest, AWrongCommitNumberIsRefused) {
  write_three_locks();
  const std::string bytes = bytes_of_file(data());
  constexpr std::size_t kCommitOffset = 14 * sizeof(std::size_t) + 32;
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  for (const std::size_t offset : {kCommitOffset, page + kCommitOffset}) {
    for (const int change : {-2, -1, 1, 2}) {
      overwrite_bytes(data(), offset, std::string(1, static_cast<char>(bytes[offset] + change)));
      expect_refused(try_open(path()), Errc::store_damaged, "data.mdb is damaged");
    }
    overwrite_bytes(data(), offset, bytes.substr(offset, 1));
  }
  EXPECT_EQ(durable("cat"), "=cat1000");
}

// A false alarm would take a healthy server down, so this covers splits, overflow pages, and a
// free list that grows behind a reader.
TEST_F(CheckedTableTest, ThePageCheckAcceptsEveryFileThatLmdbWrites) {
  // The map is large, because it cannot grow while this thread has a snapshot.
  const auto env = LmdbEnv::open(
      {.directory = scratch_.path(), .sync = LmdbEnv::Sync::never, .map_bytes = 256U << 20U});
  ASSERT_TRUE(env) << error_text(env);
  std::mt19937 chance(7);  // NOLINT: every run is the same.
  const int commits = std::getenv("DEXLOCK_LONG") != nullptr ? 600 : 90;
  std::optional<LmdbEnv::Txn> reader;
  for (int commit = 0; commit < commits; ++commit) {
    if (commit % 30 == 25) {
      reader.reset();
    }
    auto txn = (*env)->begin_write();
    ASSERT_TRUE(txn) << error_text(txn);
    if (commit % 30 == 10) {
      reader.emplace(std::move((*env)->snapshot().value()));
    }
    for (auto puts = chance() % (commit % 7 == 0 ? 300U : 5U); puts > 0; --puts) {
      const auto number = chance() % 2000;
      const auto size = chance() % (chance() % 10 == 0 ? 20'000U : 400U);
      ASSERT_TRUE(txn->put(std::to_string(number) + std::string(number % 150, 'k'),
                           std::string(size, 't')));
    }
    ASSERT_TRUE(txn->commit());
    const auto sound = check_pages((*env)->data_file(), PageCheck::full);
    ASSERT_TRUE(sound) << "commit " << commit << ": " << error_text(sound);
  }
}

}  // namespace
}  // namespace dexlock::embedded_store_fixture::checked_table_test
