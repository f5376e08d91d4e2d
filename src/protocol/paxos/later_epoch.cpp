#include "protocol/paxos/later_epoch.hpp"

namespace dexlock {

Durable in_epoch(Durable durable, Epoch epoch) {
  if (durable.promised.epoch >= epoch.value) {
    return durable;
  }
  if (!durable.value) {
    return absent_record(epoch);
  }
  durable.promised = zero_ballot(epoch);
  durable.open = false;
  // The value is not marked as copied. It is chosen, so a reader need not write it back.
  return durable;
}

}  // namespace dexlock
