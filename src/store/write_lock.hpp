// The write lock: an advisory lock on one file that is never renamed or removed. LMDB has a lock
// of its own, but waits for it without end, even for a stopped process; this one is waited for with
// a deadline.
//
// Invariants:  at most one thread of all processes that use the file has the write lock. It ends
//              with its process.
// Threads:     any. Threads of one process exclude each other as processes do.
// Never does:  queues fairly; whoever tries first once it is free has it.
#pragma once

#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <list>
#include <memory>
#include <string>
#include <variant>

#include "dexlock/error.hpp"
#include "os/mutex.hpp"
#include "os/small_file.hpp"

namespace dexlock {

class WriteLock {
 public:
  // The lock for as long as this lives. It must go in the thread that took it.
  class Held {
   public:
    Held(Held&& other) noexcept : lock_(std::exchange(other.lock_, nullptr)) {}
    Held(const Held&) = delete;
    Held& operator=(const Held&) = delete;
    Held& operator=(Held&&) = delete;
    ~Held();

   private:
    friend class WriteLock;
    explicit Held(WriteLock& lock) : lock_(&lock) {}

    WriteLock* lock_;
  };

  // Requires the file to exist. Only one WriteTurn of a file per process.
  static Result<std::unique_ptr<WriteLock>> open(const std::filesystem::path& path);

  // store_busy after `wait`, naming the process that has the write lock and whether it is stopped.
  Result<Held> take(std::chrono::milliseconds wait);

  // For who has the write lock: another process has begun to wait for it.
  [[nodiscard]] bool awaited() const;

  [[nodiscard]] const std::filesystem::path& path() const { return path_; }
  [[nodiscard]] const FileIdentity& identity() const { return identity_; }

 private:
  WriteLock(std::filesystem::path path, UniqueFd fd, FileIdentity identity);

  using Time = std::chrono::steady_clock::time_point;

  bool take_among_threads(Time deadline);
  Result<void> take_among_processes(Time deadline, std::chrono::milliseconds wait);
  void give_way() const;
  void sign() const;
  [[nodiscard]] bool signed_by_us() const;
  [[nodiscard]] Error busy(std::chrono::milliseconds wait) const;
  void end() EXCLUDES(mutex_);

  std::filesystem::path path_;
  UniqueFd fd_;
  FileIdentity identity_;
  std::string signature_;  // who we are, as it is written into the file
  Time last_taken_ = std::chrono::steady_clock::now();  // only for the thread that has it

  Mutex mutex_;
  std::condition_variable ended_;
  // The thread that has it, then those that wait for it.
  std::list<std::monostate> threads_ GUARDED_BY(mutex_);
};

}  // namespace dexlock
