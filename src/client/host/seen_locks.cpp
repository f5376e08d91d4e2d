#include "client/host/seen_locks.hpp"

#include <algorithm>

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kWrittenAgain{100};
constexpr std::chrono::seconds kWrittenAgainByWaiter{1};
constexpr std::size_t kLocksMax = 10'000;  // A map that has reached this size starts again.

template <class Entry>
void put_limited(std::unordered_map<std::string, Entry>& map, const std::string& file,
                 Entry entry) {
  if (map.size() >= kLocksMax && !map.contains(file)) {
    map.clear();
  }
  map.insert_or_assign(file, std::move(entry));
}

SeenLock seen_as_free(const KnownToken& known) {
  return {.group = known.group, .round = known.round, .token = known};
}

}  // namespace

std::optional<SeenLock> SeenLocks::recall(const std::string& file, Clock::time_point now) {
  const MutexLock lock(mutex_);
  if (const auto at = free_.find(file); at != free_.end()) {
    const bool is_recent = now - at->second.written < kWrittenAgain;
    return is_recent ? std::optional(seen_as_free(at->second.latest)) : std::nullopt;
  }
  const auto at = busy_.find(file);
  const bool is_recent = at != busy_.end() && now - at->second.written < kWrittenAgain;
  return is_recent ? at->second.unwritten : std::nullopt;
}

std::optional<SeenLock> SeenLocks::find(const std::string& file, const HostMemory& memory,
                                        Clock::time_point now) {
  if (auto recent = recall(file, now)) {
    return recent;
  }
  auto seen = memory.seen(file);
  // The latest token may not have been due for writing, or the disk may be full.
  const MutexLock lock(mutex_);
  if (const auto at = free_.find(file); at != free_.end()) {
    const KnownToken& own = at->second.latest;
    if (!seen) {
      return seen_as_free(own);
    }
    if (seen->group == own.group && seen->token.token < own.token) {
      seen->token = own;
    }
    seen->round = std::max(seen->round, seen->group == own.group ? own.round : 0);
  }
  return seen;
}

SeenLocks::Due SeenLocks::note(const std::string& file, const SeenLock& seen,
                               Clock::time_point now) {
  const MutexLock lock(mutex_);
  if (seen.has_observations()) {
    free_.erase(file);
    return note_busy(file, seen, now);
  }
  const auto at = free_.find(file);
  if (at == free_.end()) {
    put_limited(free_, file, {seen.token, now});
    return Due::all;  // This removes any file that an earlier boot or version has left.
  }
  at->second.latest = seen.token;
  if (now - at->second.written < kWrittenAgain) {
    return Due::nothing;
  }
  at->second.written = now;
  return Due::token;
}

bool SeenLocks::take_write(const std::string& file, const SeenLock& seen, Clock::time_point now) {
  const MutexLock lock(mutex_);
  if (const auto last = by_waiters_.find(file); last != by_waiters_.end() &&
                                                now - last->second.at < kWrittenAgainByWaiter &&
                                                seen.round > last->second.round) {
    return false;
  }
  put_limited(by_waiters_, file, {seen.round, now});
  return true;
}

// A sighting is worth something only of a holder that stays, and that one is seen again.
SeenLocks::Due SeenLocks::note_busy(const std::string& file, const SeenLock& seen,
                                    Clock::time_point now) {
  const FencingToken token = seen.token.token;
  const auto at = busy_.find(file);
  if (at != busy_.end() && token > at->second.token && now - at->second.written < kWrittenAgain) {
    at->second.unwritten = seen;
    return Due::token;
  }
  put_limited(busy_, file, {token, now, std::nullopt});
  return Due::all;
}

}  // namespace dexlock
