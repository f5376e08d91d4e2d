// Finds holders of a lock that have ended on this host without releasing it, by what they left
// there (holder_marks.hpp), and sends the release that they can send no more.
//
// Invariants:  nothing is called once this is destroyed.
// Threads:     the event loop's.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "client/engine/cluster.hpp"
#include "client/engine/engine.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/host/host_memory.hpp"
#include "lock/record.hpp"
#include "system/alive.hpp"

namespace dexlock {

// Sends the release that a client which is proven dead can send no more: of one token, and only if
// that client still holds it.
//
// Requires of the caller the proof that the client's process and everything that it has started are
// gone (process_proof.hpp, and the tree of a `run` by its control group). Without that two could
// work under one lock.
//
// Destroying it ends it; what was sent may still take effect, which is harmless.
class DeadRelease {
 public:
  // True: a majority has a record in which that client does not hold the lock with that token any
  // more. False: that is not known, or it cannot be written. Never from inside a call.
  using Done = std::function<void(bool)>;

  // Requires: the cluster's group is known. It retries until it succeeds or no majority
  // answers.
  DeadRelease(Cluster& cluster, std::string name, std::optional<SeenLock> seen, Done done);

  void release_dead(ClientId client, FencingToken token);

 private:
  LockDriver driver_;
};

class DeadHolders {
 public:
  // `released`: the release of one has ended, well or not.
  DeadHolders(Engine& engine, std::string name, std::function<void()> released);

  // Releases one that is proven dead, or calls `none`. Does nothing while it is still at that.
  void look(const Record& record, std::function<void()> none);

 private:
  void release(const ClientId& client, FencingToken token);

  Engine& engine_;
  std::string name_;
  std::function<void()> released_;
  bool looking_ = false;
  std::unique_ptr<DeadRelease> release_;  // under way
  FencingToken tried_;                    // the latest whose release was sent
  Alive alive_;                           // last: it ends first
};

}  // namespace dexlock
