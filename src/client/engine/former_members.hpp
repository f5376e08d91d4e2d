// Retires servers that have left the group but still vote in an earlier epoch. After a recovery
// from a minority, such servers could grant locks that the recovered group has granted too.
// docs/internals/protocol.md proves the rule, under "Retiring former members".
//
// Each visit has its own connection, because a client drops the old ones when it follows the group.
//
// Invariants:  a visit creates no store.
// Threads:     the event loop's.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "client/config/config.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

// Returns true if `witness` shows that the group of `store` has continued without that store.
[[nodiscard]] bool needs_retiring(const ServerIdentity& store, const ServerIdentity& witness);

// Returns false if the epoch is too low for the group to have been recovered from a minority.
[[nodiscard]] constexpr bool may_follow_recovery(Epoch epoch) {
  return epoch >= epoch_after_loss(Epoch{1});
}

class FormerMembers {
 public:
  // A rival votes in the same group without being a member, and is not in an earlier epoch.
  // A returned server needs retiring, but the visit was only meant to report it.
  enum class Stage {
    connecting,
    unreachable,
    harmless,
    rival,
    returned,
    retiring,
    retired,
    not_retired
  };
  enum class Purpose { report, retire };
  struct Visit {
    Stage stage = Stage::connecting;
    std::string error;  // This says why the server is unreachable or was not retired.
    Purpose purpose = Purpose::report;
    ServerIdentity witness;
    SteadyTime deadline;
    std::unique_ptr<Link> link;
  };

  // `config` says how to connect. Its list of servers is not used.
  FormerMembers(Runtime& runtime, Config config);

  // Connects to the address, and finds out whether its store needs retiring. It does nothing if the
  // address was visited in the last few seconds.
  void visit(const ServerEntry& entry, const ServerIdentity& witness, Purpose purpose);
  // Drives the runtime until no visit is in `stage`, but not beyond `end`.
  void wait_while(Stage stage, SteadyTime end);
  [[nodiscard]] bool is_busy() const;
  [[nodiscard]] const std::map<std::string, Visit>& visits() const { return visits_; }

 private:
  void expire();

  Runtime& runtime_;
  Config config_;
  std::map<std::string, Visit> visits_;  // None is erased, because its link may be in a handler.
  Timer timer_;
};

}  // namespace dexlock
