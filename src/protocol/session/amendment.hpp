// The changes that a client can make to a lock that it neither holds nor requests.
//
// Threads: plain values and a pure function.
#pragma once

#include <functional>
#include <string>
#include <variant>

#include "protocol/record/change.hpp"

namespace dexlock {

// An operator removes the holder that has this token.
struct BreakHolder {
  FencingToken token;
};
// An operator freezes the lock.
struct PutOnHold {
  std::string note;
};
// An operator unfreezes the lock.
struct LiftHold {
  Lift which = Lift::by_hand;
};
// A client releases the lock on behalf of a holder that is known to have exited.
struct ReleaseDead {
  ClientId client;
  FencingToken token;
  bool is_unclaimed = false;  // The servers have shown that this is an unused handover.
};
// This applies any other pure function of the record and the queue.
struct Alter {
  std::function<Change(const Record&, const ReleaseSpec&)> change;
  bool opens = false;  // If the change leaves the lock free, a fast ballot may follow.
};
using Amendment = std::variant<BreakHolder, PutOnHold, LiftHold, ReleaseDead, Alter>;

[[nodiscard]] Change apply_amendment(const Amendment& amendment, const Record& base,
                                     ReleaseSpec spec);

}  // namespace dexlock
