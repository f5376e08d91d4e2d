// What the leases of this process have seen of locks lately. Whoever takes a free lock again and
// again neither reads nor writes this host's memory of it each time.
//
// Invariants:  what is seen of holders and waiters is written at once, but of a lock that changes
//              hands all the time ten times a second. Of a lock that was free, its latest token is
//              written once a second: those of a program's last second may be missing there. The
//              rest is written when a server has started anew, and once a minute. A waiter may
//              postpone everything except the token for longer; see take_write().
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

  // What was seen of the lock with this file, by whatever process of this host; what others saw may
  // be missing for as long as this one puts off writing.
  [[nodiscard]] std::optional<SeenLock> find(const std::string& file, const HostMemory& memory,
                                             Clock::time_point now);
  // What of it is to be written now.
  enum class Due { nothing, token, all };
  [[nodiscard]] Due note(const std::string& file, const SeenLock& seen, Clock::time_point now);
  // A waiter calls this if everything is due. While the lock keeps changing, it returns true only
  // once a second, and the waiter otherwise writes just the token.
  [[nodiscard]] bool take_write(const std::string& file, const SeenLock& seen,
                                Clock::time_point now);

 private:
  struct Free {
    SeenLock seen;
    Clock::time_point written;  // the token
    Clock::time_point all_written;
  };

  struct Busy {
    FencingToken token;
    Clock::time_point written;
    std::optional<SeenLock> unwritten;  // since then
  };

  struct Written {
    SeenLock seen;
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
