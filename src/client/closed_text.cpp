#include "client/closed_text.hpp"

#include <string>
#include <utility>

#include "store/shell_acceptor.hpp"

namespace dexlock {

std::string closed_text(const Closed& closed) {
  switch (closed.declined) {
    case Declined::too_new:
      return "a newer version of dex-lock wrote the record of this lock; upgrade";
    case Declined::no_room:
      return "the lock has " + std::to_string(closed.record.holders.size()) +
             " holders and no room for another; the limits are " +
             std::to_string(kFilesHoldersMax) + " holders on SSH servers, " +
             std::to_string(kHoldersMax) + " on other servers, and " +
             std::to_string(kRecordBytesMax) + " bytes per lock; wait until a holder has left";
    case Declined::used_up:
      return "all fencing tokens of this lock are used up; use another name";
    case Declined::set_back:
      return "the lock servers were set back to an earlier state, as by a backup: they know of no "
             "token above " +
             std::to_string(closed.record.count) +
             " for this lock, and this host does; stop all that works under locks of these "
             "servers, remove the store's directory on each, and run init-lock --new-group on "
             "every client host";
    case Declined::held:
    case Declined::gate_closed:
    case Declined::not_held:
      break;
  }
  return gate_text(closed.record.gate) +
         (closed.record.gate.state == GateState::moved
              ? "; give this client the configuration of those lock servers"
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
