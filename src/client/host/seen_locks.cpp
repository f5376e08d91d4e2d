#include "client/host/seen_locks.hpp"

#include <algorithm>

namespace dexlock {
namespace {

constexpr std::chrono::seconds kWrittenAgain{1};
constexpr std::chrono::minutes kAllWrittenAgain{1};
constexpr std::chrono::milliseconds kBusyWrittenAgain{100};
constexpr std::size_t kLocksMax = 10'000;  // beyond that they are read and written each time

}  // namespace

std::optional<SeenLock> SeenLocks::find(const std::string& file, const HostMemory& memory,
                                        Clock::time_point now) {
  std::optional<SeenLock> own;
  {
    const MutexLock lock(mutex_);
    if (const auto at = free_.find(file); at != free_.end()) {
      own = at->second.seen;
      if (now - at->second.written < kWrittenAgain) {
        return own;
      }
    } else if (const auto busy = busy_.find(file); busy != busy_.end() && busy->second.unwritten &&
                                                   now - busy->second.written < kBusyWrittenAgain) {
      return busy->second.unwritten;
    }
  }
  auto seen = memory.seen(file);
  if (seen && own && seen->group == own->group) {
    seen->round = std::max(seen->round, own->round);
  }
  return seen;
}

SeenLocks::Due SeenLocks::note(const std::string& file, const SeenLock& seen,
                               Clock::time_point now) {
  const MutexLock lock(mutex_);
  const auto at = free_.find(file);
  if (!seen.sights.empty() || !seen.tickets.empty()) {
    if (at != free_.end()) {
      free_.erase(at);
    }
    return note_busy(file, seen, now);
  }
  if (at != free_.end() && now - at->second.all_written < kAllWrittenAgain) {
    at->second.seen = seen;
    if (now - at->second.written < kWrittenAgain) {
      return Due::nothing;
    }
    at->second.written = now;
    return Due::token;
  }
  if (free_.size() >= kLocksMax) {
    free_.clear();
  }
  free_.insert_or_assign(file, Free{seen, now, now});
  return Due::all;
}

bool SeenLocks::take_write(const std::string& file, const SeenLock& seen, Clock::time_point now) {
  const MutexLock lock(mutex_);
  if (const auto last = by_waiters_.find(file); last != by_waiters_.end() &&
                                                now - last->second.at < kWrittenAgain &&
                                                seen.round > last->second.seen.round) {
    return false;
  }
  if (by_waiters_.size() >= kLocksMax) {
    by_waiters_.clear();
  }
  by_waiters_.insert_or_assign(file, Written{seen, now});
  return true;
}

// A sighting is worth something only of a holder that stays, and that one is seen again.
SeenLocks::Due SeenLocks::note_busy(const std::string& file, const SeenLock& seen,
                                    Clock::time_point now) {
  const FencingToken token = seen.token.token;
  const auto at = busy_.find(file);
  if (at != busy_.end() && token > at->second.token &&
      now - at->second.written < kBusyWrittenAgain) {
    at->second.unwritten = seen;
    return Due::token;
  }
  if (busy_.size() >= kLocksMax) {
    busy_.clear();
  }
  busy_.insert_or_assign(file, Busy{token, now, std::nullopt});
  return Due::all;
}

}  // namespace dexlock
