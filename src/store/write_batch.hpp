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
#include "store/parsed_cells.hpp"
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
