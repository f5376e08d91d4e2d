// One LMDB environment: a sorted map from short keys to texts in one directory, with transactions,
// used by several processes at once.
//
// Keys of callers and keys of the store's own are kept apart by a first byte 0 for the latter.
//
// Every text is verified when it is read (checked_table.hpp). A damaged text of a caller reads as
// kDamagedText, and a damaged text of the store's own is the error store_damaged.
//
// Invariants:  one environment per directory and process (LMDB demands it; the owner sees to it).
//              Nothing here ever waits for another process: all that takes one of LMDB's own locks,
//              which have no deadline, is done under the write lock (see write_lock.hpp): opening,
//              beginning to write, and closing. Reading uses a place that was reserved when it was
//              opened, if there was one: of processes that have one pid, in containers that share
//              the directory, only one gets a place.
// Threads:     snapshot() any; the rest only by the thread that has the write lock.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "dexlock/error.hpp"
#include "os/small_file.hpp"
#include "store/checked_table.hpp"
#include "store/key_table.hpp"
#include "store/page_check.hpp"
#include "store/redo_log.hpp"

struct MDB_env;
struct MDB_txn;

namespace dexlock {

class LmdbEnv {
 public:
  enum class Sync {
    each_commit,  // a commit that has returned survives a crash of the machine
    never,        // it survives the processes, not the machine
  };
  struct Options {
    std::filesystem::path directory;
    Sync sync = Sync::each_commit;
    std::size_t map_bytes = 0;  // to begin with; it grows as needed
    bool sealed = false;        // nobody writes it any more: only to read, and without any lock
    PageCheck check = PageCheck::quick;
  };

  // One transaction. Without commit() nothing was changed, and nothing was synced.
  class Txn final : public KeyTable {
   public:
    Txn(Txn&& other) noexcept;
    Txn(const Txn&) = delete;
    Txn& operator=(const Txn&) = delete;
    Txn& operator=(Txn&&) = delete;
    ~Txn();

    Result<std::optional<std::string>> get(std::string_view key) override;
    Result<std::optional<std::string>> get_own(std::string_view name) override;
    Result<void> put(std::string_view key, std::string_view text) override;
    Result<void> put_own(std::string_view name, std::string_view text) override;
    // The redo log does not record these two, so a batch must not use them.
    Result<void> erase(std::string_view key) override;
    Result<void> erase_own(std::string_view name) override;
    [[nodiscard]] std::optional<std::chrono::seconds> written_at(std::string_view key) override {
      return entries_.written_at(key);
    }
    // Fills an empty environment with all entries of `source`. Damaged entries stay damaged.
    Result<void> copy_from(Txn& source);
    // Returns the map size that an environment needs for copy_from() this transaction.
    [[nodiscard]] std::size_t bytes_for_copy() const;
    // Calls `each` with every key of the callers' and its text, in order.
    Result<void> walk(const std::function<void(std::string_view key, std::string_view text)>& each);
    // The same from behind the key `after`, which may be empty, as long as `each` returns true.
    Result<void> walk_after(std::string_view after, const Each& each) override;

    // For many keys of the callers': one that is near the key before is found in a few steps. It
    // must end before its transaction is moved or ends.
    class Cursor {
     public:
      // Empty if there is none. The text is valid until the next change.
      Result<std::string_view> find(std::string_view key);
      // Requires: `key` was found last.
      Result<void> replace(std::string_view key, std::string_view text);

     private:
      friend class Txn;
      Cursor(Txn& txn, CheckedTable::Cursor cursor) : txn_(&txn), cursor_(std::move(cursor)) {}
      Txn* txn_;
      CheckedTable::Cursor cursor_;
    };
    Result<Cursor> cursor();
    // From now on all that is put is also added to `puts` (redo_log.hpp), which must outlive this.
    void note_puts(std::string& puts, Table table);
    // Puts again what was noted.
    Result<void> redo(std::string_view noted_key, std::string_view text);
    // What was put is there for all when this returns, and durable where the environment syncs.
    // After an error of Errc::io it may be there or not; the environment refuses everything from
    // then on.
    Result<void> commit();

   private:
    friend class LmdbEnv;
    Txn(LmdbEnv& env, MDB_txn* txn, std::size_t last_commit, std::unique_lock<std::mutex> reader)
        : env_(&env), txn_(txn), entries_(txn, last_commit), reader_(std::move(reader)) {}

    Result<std::optional<std::string>> get_raw(std::string_view key);
    Result<void> put_raw(std::string_view key, std::string_view text);
    void after_get(std::string_view text);
    Result<void> after_put(int code, std::string_view key, std::string_view text);

    LmdbEnv* env_;
    MDB_txn* txn_;
    CheckedTable entries_;
    std::unique_lock<std::mutex> reader_;  // owned by a snapshot, which goes back to its place
    std::string* puts_ = nullptr;
    Table table_{};
  };

  // Requires the write lock. Creates the environment in a directory that has none.
  static Result<std::unique_ptr<LmdbEnv>> open(Options options);
  LmdbEnv(const LmdbEnv&) = delete;
  LmdbEnv& operator=(const LmdbEnv&) = delete;
  ~LmdbEnv();

  // Requires the write lock.
  Result<Txn> begin_write();
  // The last commit, without waiting for anybody; nothing if it must be read under the write lock
  // this time.
  std::optional<Txn> snapshot();
  // The same in a place of its own, if there is one. Requires the write lock for the beginning
  // only.
  Result<Txn> begin_read();
  // Takes disk space for a transaction that puts at most kReservedPuts texts of kReservedBytes in
  // all, so that its commit does not fail for want of it. False: there is not so much. Requires the
  // write lock.
  [[nodiscard]] bool reserve();
  static constexpr std::size_t kReservedPuts = 1280;
  static constexpr std::size_t kReservedBytes = std::size_t{1} << 20U;
  // The number of the last commit, by whatever process. Requires the write lock.
  [[nodiscard]] std::size_t last_commit() const;
  struct Space {
    std::size_t live = 0;   // These bytes are in pages that hold entries.
    std::size_t taken = 0;  // These also include the free pages.
  };
  [[nodiscard]] Space space() const;  // Requires the write lock.
  // Another process has it open. Requires the write lock.
  [[nodiscard]] bool is_shared();
  // Frees what killed readers pinned. Requires the write lock.
  void drop_dead_readers();

  // True once the system has failed to write back what was committed without a sync: it may be
  // forgotten.
  [[nodiscard]] bool lost_writes();
  // Makes lost_writes() true, for an unsynced environment that is damaged or incomplete.
  void discard() { lost_writes_ = true; }
  // A write or a sync failed: whatever is read now may be gone after a crash. It stays so.
  [[nodiscard]] bool failed() const { return failed_; }
  void give_up() { failed_ = true; }
  [[nodiscard]] const FileIdentity& identity() const { return identity_; }  // of the data file
  [[nodiscard]] const std::filesystem::path& data_file() const { return data_file_; }

 private:
  LmdbEnv(Options options, MDB_env* env);

  Result<void> finish_open();
  Result<Txn> begin_write_as_is();
  Result<void> make_room();
  bool is_dead();
  bool cannot_extend();
  [[nodiscard]] Error error_of(std::string_view action, int code) const;

  Options options_;
  std::filesystem::path data_file_;
  MDB_env* env_;
  FileIdentity identity_;
  // Guards reader_, and the map while it is read. No Mutex, since a snapshot takes the lock along.
  std::mutex reader_mutex_;
  MDB_txn* reader_ = nullptr;  // reset while nobody reads; null if there was no place
  std::atomic<bool> failed_ = false;
  std::atomic<bool> lost_writes_ = false;
  unsigned writes_ = 0;       // guarded by the write lock
  std::size_t reserved_ = 0;  // guarded by the write lock; up to which place in the file
};

}  // namespace dexlock
