#include "protocol/paxos/abandonment.hpp"

#include "base/invariant.hpp"
#include "protocol/paxos/successor.hpp"
#include "protocol/record/change.hpp"

namespace dexlock {

bool same_change(const Group& one, const Group& other) {
  return one.id == other.id && one.epoch == other.epoch && one.members == other.members;
}

bool may_enter(const Group& standing, const Group& wanted) {
  return standing.id == wanted.id &&
         (standing.epoch < wanted.epoch || same_change(standing, wanted));
}

Group replacement_for(const Group& decided, const Group& present,
                      const std::vector<std::string>& addresses) {
  INVARIANT(addresses.size() == present.members.size());
  return Group{.id = decided.id,
               .epoch = decided.epoch,
               .members = present.members,
               .addresses = addresses,
               .before = addresses};
}

Change replace_successor(const Record& base, const Group& replacement, Epoch epoch,
                         const OpId& op) {
  Record undecided = base;
  if (const auto stored = parse_successor(base.data);
      stored && !same_change(*stored, replacement)) {
    undecided.data.clear();
  }
  return decide_successor(undecided, replacement, epoch, op);
}

}  // namespace dexlock
