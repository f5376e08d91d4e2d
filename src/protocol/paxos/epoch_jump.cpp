#include "protocol/paxos/epoch_jump.hpp"

#include <algorithm>

#include "protocol/paxos/successor.hpp"
#include "protocol/record/change.hpp"

namespace dexlock {

Epoch epoch_toward(Epoch present, Epoch least) {
  const Epoch ordinary = epoch_after_change(present);
  const Epoch jump{(present.value / kEpochsLeftOut + 1) * kEpochsLeftOut};
  return ordinary >= least ? ordinary : std::max(ordinary, jump);
}

bool is_jump(const Group& change) {
  return is_after_loss(change.epoch) && change.before == change.addresses;
}

Change decide_jump(const Record& base, const Group& next, Epoch planned, Epoch epoch,
                   const OpId& op) {
  return planned == epoch ? record_successor(base, next, op)
                          : Change::decline(Declined::gate_closed);
}

}  // namespace dexlock
