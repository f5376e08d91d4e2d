// The write lock with what a process has open under it, for one change or for a batch of them.
//
// Threads: the one that took the write lock.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "store/generation.hpp"
#include "store/lmdb_env.hpp"
#include "store/soft_table.hpp"
#include "store/write_lock.hpp"

namespace dexlock {

// Both transactions are begun for whatever change: LMDB's own locks then keep writers apart even if
// somebody removed and made anew the file of the write lock. Ending one without a commit costs
// nothing.
struct Writing {
  // In this order, so that the write lock ends last.
  WriteLock::Held lock;
  std::shared_ptr<SoftTable> table;
  LmdbEnv::Txn records;
  LmdbEnv::Txn soft;
};

// What callers have made of the texts of keys that were changed lately.
class ParsedCells {
 public:
  // While these are the last commits there are, by whatever process, nothing else has changed.
  struct Origin {
    std::string table;
    std::size_t records = 0;
    std::size_t soft = 0;
    friend bool operator==(const Origin&, const Origin&) = default;
  };

  [[nodiscard]] std::shared_ptr<void> find(std::string_view key) const;
  void keep(std::string_view key, std::shared_ptr<void> parsed);  // or forget it, if it is null
  // Notes that a text of `key` is put. False if that is known to have happened in this batch.
  [[nodiscard]] bool is_first_put(std::string_view key);
  void begin_batch() { ++batch_; }

  Origin origin;

 private:
  struct Slot {
    std::string key;
    std::shared_ptr<void> parsed;
    std::uint64_t put_in = 0;  // the number of a batch
  };

  std::uint64_t batch_ = 1;
  std::vector<bool> filled_;  // by slot: few bytes to look at for many keys that are not here
  std::vector<Slot> slots_;   // each for the latest of the keys that lead there
};

struct WriteBatch {
  Writing writing;
  Generation generation;
  std::uint64_t checkpoint = 0;  // of the records, as in redo_log.hpp
  std::string puts;              // of the change that is being made
  std::size_t texts = 0;         // of different keys, put into one of the two tables, at most
  std::size_t bytes = 0;
  bool durable = false;  // something is to go into the records
  ParsedCells parsed;
  std::chrono::steady_clock::time_point used;
  std::thread::id thread = std::this_thread::get_id();
};

// The checkpoint that the records are in; nothing while nobody has ever written a batch.
[[nodiscard]] Result<std::optional<std::uint64_t>> checkpoint_of(LmdbEnv::Txn& records);
// What records say that are in `checkpoint`: a name and a text of their own.
[[nodiscard]] std::pair<std::string, std::string> checkpoint_fact(std::uint64_t checkpoint);
// Commits them as being in `checkpoint`.
[[nodiscard]] Result<void> commit_checkpoint(LmdbEnv::Txn& records, std::uint64_t checkpoint);

}  // namespace dexlock
