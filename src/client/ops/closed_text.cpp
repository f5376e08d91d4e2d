#include "client/ops/closed_text.hpp"

#include <string>
#include <utility>

namespace dexlock {

std::string closed_text(const Closed& closed) {
  switch (closed.declined) {
    case Declined::too_new:
      return "this lock was written by a newer version of dex-lock; upgrade dex-lock on this host";
    case Declined::no_room:
      return "the lock has " + std::to_string(closed.record.holders.size()) +
             " holders and no room for another; wait until a holder releases it";
    case Declined::used_up:
      return "this lock has run out of fencing tokens; use another lock name";
    case Declined::set_back:
      return "the lock servers were rolled back, for example by restoring a backup | their latest "
             "token for this lock is " +
             std::to_string(closed.record.count) +
             ", but this host has seen a higher one | stop all jobs that use these servers, remove "
             "the store directory on each server, and run dex-lock init-lock --new-group on every "
             "client host";
    case Declined::held:
    case Declined::gate_closed:
    case Declined::not_held:
      break;
  }
  return gate_text(closed.record.gate) +
         (closed.record.gate.state == GateState::moved
              ? "; configure this client to use the new lock servers"
              : "");
}

bool may_open(const Closed& closed) {
  return closed.declined == Declined::no_room || closed.record.gate.state == GateState::hold;
}

std::string gate_text(const Gate& gate) {
  switch (gate.state) {
    case GateState::open:
      return "open";
    case GateState::hold:
      return "on hold" + (gate.note.empty() ? "" : ": " + gate.note);
    case GateState::moved:
      return "moved" + (gate.note.empty() ? "" : ": " + gate.note);
  }
  std::unreachable();
}

}  // namespace dexlock
