// Acquires several locks, either all of them or none. If one is lost while the client is waiting
// for another, the client releases the rest and starts again.
//
// Threads: the event loop's. Any thread may request the stop.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "client/engine/runtime.hpp"
#include "client/ops/async_lease.hpp"
#include "client/ops/lease_facts.hpp"

namespace dexlock {

struct LeaseSet {
  struct Member {
    std::string name;
    LeasePointer lease;
  };
  std::vector<Member> members;     // They are sorted by name.
  std::shared_ptr<LossNews> news;  // It reports the first loss of any member.

  [[nodiscard]] bool holds_all() const;
};

// `names` must pass check_names(). To cancel the operation, use `stop` and wait for the completion.
[[nodiscard]] OperationHandle start_lease_set(Runtime& runtime, LeaseOptions options,
                                              std::vector<std::string> names, AcquireOne acquire,
                                              const std::stop_token& stop,
                                              Completion<LeaseSet> done);

// Releases the members in reverse order, within `limit` in total. The set must exist until `done`
// is called, which happens at once if the set is empty. Any thread may call this.
void release_members(Runtime& runtime, LeaseSet& set, std::chrono::milliseconds limit,
                     Completion<void> done);

}  // namespace dexlock
