// The redo log must tell a torn tail, which loses nothing that was acknowledged, from damage.
#include <string>

#include "embedded_store_fixture.hpp"
#include "stored_files.hpp"

namespace dexlock::embedded_store_fixture::redo_log_damage_test {
namespace {

class RedoLogDamageTest : public EmbeddedStoreTest {
 protected:
  [[nodiscard]] fs::path log() const { return path() / "log"; }
  [[nodiscard]] Result<Store> start_server() const {
    return EmbeddedStore::open({.path = path(), .lock_wait = kPatience, .keeps_lock = true});
  }

  // Each letter is one log entry: `d` is a synced change, and `s` is an unsynced one. Entry N has
  // the text "entryN".
  void kill_server_after(const std::string& entries) {
    Child server([&](int out) {
      const Store store = start_server().value();
      state_at_start_ = bytes_of_file(path() / "log.state");
      for (std::size_t i = 0; i < entries.size(); ++i) {
        Change change;
        (entries[i] == 'd' ? change.durable : change.soft) = "entry" + std::to_string(i);
        if (!write(*store, "k", change)) {
          return false;
        }
      }
      return tell(out, store->boot() + state_at_start_) && ::raise(SIGKILL) == 0;
    });
    boot_ = server.read_text(24);
    state_at_start_ = server.read_text(128);
    ASSERT_NE(boot_, "");
    server.kill_it();
  }

  // The volatile table is lost, and so is everything in log.state that was not synced.
  void cut_power() {
    fs::remove_all(path() / ("soft." + boot_));
    overwrite_bytes(path() / "log.state", 0, state_at_start_);
  }

  void damage_entry(int number) const {
    ASSERT_EQ(replace_bytes(log(), "entry" + std::to_string(number), "#"), 1U);
  }

  void expect_log_refused() const {
    expect_refused(start_server(), Errc::store_damaged, "log is damaged");
    expect_refused(start_server(), Errc::store_damaged, "log is damaged");
    const Store reader = open_store(path());
    ASSERT_TRUE(reader);
    expect_refused(reader->read("k"), Errc::store_damaged, "log is damaged");
  }

  [[nodiscard]] Cell recovered() const {
    const auto store = start_server();
    EXPECT_TRUE(store) << error_text(store);
    return store ? (*store)->read("k").value() : Cell{};
  }

  std::string boot_;
  std::string state_at_start_;
};

TEST_F(RedoLogDamageTest, RefusesDamageInAnySyncedEntryAfterAKill) {
  for (int entry = 0; entry < 3; ++entry) {
    fs::remove_all(path());
    kill_server_after("ddd");
    damage_entry(entry);
    expect_log_refused();
  }
}

TEST_F(RedoLogDamageTest, RefusesALogThatLooksEmpty) {
  kill_server_after("dd");
  overwrite_bytes(log(), 0, std::string(1, '\0'));
  expect_log_refused();
  cut_power();
  expect_log_refused();
}

TEST_F(RedoLogDamageTest, RefusesDamageBeforeALaterEntryAfterAPowerCut) {
  kill_server_after("dds");
  cut_power();
  damage_entry(1);
  expect_log_refused();
}

TEST_F(RedoLogDamageTest, RefusesDamageInTheMiddleWithoutTheStateFile) {
  kill_server_after("dsd");
  fs::remove(path() / "log.state");
  damage_entry(1);
  expect_log_refused();
}

TEST_F(RedoLogDamageTest, RefusesAnEmptiedOrOverwrittenLogAfterAPowerCut) {
  kill_server_after("d");
  cut_power();
  const auto size = fs::file_size(log());
  for (const std::string& bytes :
       {std::string(), std::string(size, '\0'), std::string(size, 'x')}) {
    std::ofstream(log(), std::ios::trunc) << bytes;
    expect_log_refused();
  }
}

TEST_F(RedoLogDamageTest, RepairsAnEmptiedLogAfterACleanStop) {
  ASSERT_TRUE(write(*start_server().value(), "k", {.durable = "kept", .soft = {}}));
  const auto size = fs::file_size(log());
  fs::resize_file(log(), 0);
  EXPECT_EQ(recovered().durable, "kept");
  EXPECT_EQ(fs::file_size(log()), size);
}

// The last entry was being synced, and reached the disk before the unsynced entry in front of it.
TEST_F(RedoLogDamageTest, AcceptsAHoleInATornTail) {
  kill_server_after("dsd");
  cut_power();
  damage_entry(1);
  EXPECT_EQ(recovered().durable, "entry0");
}

TEST_F(RedoLogDamageTest, ReplacesTheVolatileTableIfOnlyAHeartbeatIsLost) {
  kill_server_after("dss");
  damage_entry(2);
  const Cell cell = recovered();
  EXPECT_EQ(cell.durable, "entry0");
  EXPECT_FALSE(cell.soft);
  EXPECT_NE(cell.boot, boot_);
}

}  // namespace
}  // namespace dexlock::embedded_store_fixture::redo_log_damage_test
