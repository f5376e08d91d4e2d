// Finds holders of a lock that have ended on this host without releasing it, by what they left
// there (holder_marks.hpp), and sends the release that they can send no more.
//
// Invariants:  a release needs proof that the holder and everything it started are gone
//              (process_proof.hpp, and the control group of a `run`);
//              nothing is called once this is destroyed.
// Threads:     the event loop's.
#pragma once

#include <functional>
#include <string>

#include "client/engine/async_operation.hpp"
#include "client/engine/engine.hpp"
#include "os/alive.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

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
  OperationHandle release_;  // under way
  FencingToken tried_;       // the latest whose release was sent
  Alive alive_;              // last: it ends first
};

}  // namespace dexlock
