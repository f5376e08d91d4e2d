// Finishes the releases that their callers no longer wait for. Most of them withdraw a request that
// has failed or was canceled, and that the servers may have granted or may still grant.
//
// Invariants:  a release removes only the client ID of its own driver, which no other request uses;
//              one release for each lock retries at a time, so an outage causes little traffic.
// Threads:     the event loop's.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>

namespace dexlock {

class Cluster;
class LockDriver;

// This is the warning for a waiter whose withdrawal is given up.
inline constexpr const char* kStillQueuedWarning =
    "warning: the lock servers did not confirm that the request was withdrawn, so it may still be "
    "in the queue | if the lock is handed to it, the next job has to wait until that offer "
    "expires; check the servers with dex-lock status";

class PendingReleases {
 public:
  // A process that is about to exit waits while the state is `awaited`.
  enum class State { none, overdue, awaited };

  struct Release {
    std::unique_ptr<LockDriver> driver;
    // Starts the release. It is empty if the driver has already started it.
    std::function<void(LockDriver&)> start = {};
    // Returns the time after which to call it again, or zero once the release is overdue. It is
    // empty if the release is overdue already.
    std::function<std::chrono::milliseconds()> time_left = {};
  };

  // `on_change` is called when state() or has_waiters() changes, but not by the destructor. Both
  // functions may be empty.
  PendingReleases(Cluster& cluster, std::function<void(State)> on_change,
                  std::function<void(const std::string&)> on_warning);
  PendingReleases(const PendingReleases&) = delete;
  PendingReleases& operator=(const PendingReleases&) = delete;
  ~PendingReleases();

  void add(Release release);
  // Gives up all releases. A lock that one of them would have freed expires instead.
  void clear();

  [[nodiscard]] State state() const { return state_; }
  // Returns true if one of the releases is that of a waiter whose ticket may still be queued.
  [[nodiscard]] bool has_waiters() const { return waiters_ > 0; }

 private:
  struct Entry;

  [[nodiscard]] bool is_useless(const Entry& entry) const;
  void check(Entry& entry);
  void remove(const Entry& entry);
  void resume_next();
  void publish();
  void warn_of(const LockDriver& dropped) const;

  Cluster& cluster_;
  std::function<void(State)> on_change_;
  std::function<void(const std::string&)> on_warning_;
  std::map<std::string, std::list<Entry>> locks_;  // Only the first of each list may be retrying.
  std::deque<std::string> paused_locks_;
  std::size_t size_ = 0;
  std::size_t retrying_ = 0;
  std::size_t awaited_ = 0;
  std::size_t waiters_ = 0;
  State state_ = State::none;
  bool had_waiters_ = false;  // This was published with state_.
};

}  // namespace dexlock
