// Caches what the leases of this process have seen, so that a lock which is taken or changes hands
// all the time costs only about ten reads and writes of host state per second.
//
// Invariants:  a new observation of a holder that stays is written immediately, and so is every
//              token of a lock that has waiters or that was not just used. A waiter may postpone
//              everything except the token for longer; see take_write().
// Threads:     any.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <unordered_map>

#include "client/host/host_memory.hpp"
#include "os/mutex.hpp"

namespace dexlock {

class SeenLocks {
 public:
  using Clock = std::chrono::steady_clock;

  // Returns nothing unless this process has just seen the lock. It does not access any file.
  [[nodiscard]] std::optional<SeenLock> recall(const std::string& file, Clock::time_point now);
  // Like recall(), but otherwise reads what the processes of this host have saved.
  [[nodiscard]] std::optional<SeenLock> find(const std::string& file, const HostMemory& memory,
                                             Clock::time_point now);
  // Returns what the caller has to write now.
  enum class Due { nothing, token, all };
  [[nodiscard]] Due note(const std::string& file, const SeenLock& seen, Clock::time_point now);
  // A waiter calls this if everything is due. While the lock keeps changing, it returns true only
  // once a second, and the waiter otherwise writes just the token.
  [[nodiscard]] bool take_write(const std::string& file, const SeenLock& seen,
                                Clock::time_point now);

 private:
  struct Free {
    KnownToken latest;
    Clock::time_point written;
  };

  struct Busy {
    FencingToken token;
    Clock::time_point written;
    std::optional<SeenLock> unwritten;  // since then
  };

  struct Written {
    std::uint64_t round = 0;
    Clock::time_point at;
  };

  Due note_busy(const std::string& file, const SeenLock& seen, Clock::time_point now)
      REQUIRES(mutex_);

  Mutex mutex_;
  std::unordered_map<std::string, Busy> busy_ GUARDED_BY(mutex_);
  std::unordered_map<std::string, Free> free_ GUARDED_BY(mutex_);
  std::unordered_map<std::string, Written> by_waiters_ GUARDED_BY(mutex_);
};

}  // namespace dexlock
