// Acquires several locks in one call: either all of a set, or any one of a pool.
//
// Threads: the event loop's, except where noted. Any thread may request the stop.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/engine/runtime.hpp"
#include "client/ops/async_lease.hpp"
#include "client/ops/lease_facts.hpp"
#include "client/ops/time_limit.hpp"

namespace dexlock {

// This limits the release of a lock that was granted but is not needed after all.
inline constexpr TimeLimit kGiveBackLimit = TimeLimit::at_least(std::chrono::seconds(5));

// Fails with bad_argument if a name is invalid or repeated. Any thread may call this.
[[nodiscard]] Result<void> check_names(std::vector<std::string> names);

struct SeveralLocks {
  LeaseOptions options;
  std::vector<std::string> names;  // They must pass check_names().
  AcquireOne acquire;
  std::stop_token stop;  // To cancel the operation, use this and wait for the completion.

  // Returns the options for one of the locks, after the call has already waited for `waited`.
  [[nodiscard]] LeaseOptions options_for(std::size_t index, Nanoseconds waited) const;
  [[nodiscard]] Error error_for(std::size_t index, const Error& error) const {
    return {error.code, "lock " + names[index] + ": " + error.text};
  }
};

struct LeaseSet {
  struct Member {
    std::string name;
    LeasePointer lease;
  };
  std::vector<Member> members;     // They are sorted by name.
  std::shared_ptr<LossNews> news;  // It reports the first loss of any member.

  [[nodiscard]] bool holds_all() const;
};

// Reads a lock, and keeps what it has seen of the holders for the next request for that lock.
using ObserveOne = std::function<OperationHandle(const std::string& name)>;

// Acquires all the locks or none. If one is lost while the client is waiting for another, the
// client releases the rest and starts again.
[[nodiscard]] OperationHandle start_lease_set(Runtime& runtime, SeveralLocks locks,
                                              ObserveOne observe, Completion<LeaseSet> done);
// Releases all members concurrently, within `limit`. The set must exist until `done` is called,
// which happens at once if the set is empty. Any thread may call this.
void release_members(LeaseSet& set, TimeLimit limit, Completion<void> done);

// Acquires whichever lock is granted first. The client waits in the queues of all of them. It
// requests the next lock only when the previous one turns out to be held, so that usually only one
// is granted. Any other is released before the operation completes.
[[nodiscard]] OperationHandle start_lease_pool(Runtime& runtime, SeveralLocks locks,
                                               Completion<LeasePointer> done);

}  // namespace dexlock
