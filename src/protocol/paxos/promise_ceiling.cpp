#include "protocol/paxos/promise_ceiling.hpp"

#include <algorithm>

#include "base/invariant.hpp"

namespace dexlock {
namespace {

// Neither the fence nor the accepted ballot is above the promise.
std::uint64_t last_unsynced_round(const Durable& synced, const PromiseCeiling& ceiling) {
  return synced.promised.round +
         std::min<std::uint64_t>(ceiling.rounds, kRoundMax - synced.promised.round);
}

Ballot ceiling_of(const Durable& synced, const PromiseCeiling& ceiling) {
  return end_of_round(synced.promised.epoch, last_unsynced_round(synced, ceiling));
}

bool sets_a_fence(const Prepare& prepare) {
  return prepare.intent == Intent::evict || prepare.intent == Intent::force;
}

}  // namespace

Ballot promised_in_effect(const Durable& synced, const SoftState& soft,
                          const PromiseCeiling& ceiling) {
  const Ballot kept = std::max(synced.promised, soft.promised.value_or(synced.promised));
  return ceiling.lost ? std::max(kept, ceiling_of(synced, ceiling)) : kept;
}

CeilingStep apply(Durable& synced, SoftState& soft, const BootId& boot, const Request& request,
                  PromiseCeiling& ceiling, const TokenFloor& floor) {
  const Ballot synced_before = synced.promised;
  const std::uint64_t last_round = last_unsynced_round(synced, ceiling);
  synced.promised = promised_in_effect(synced, soft, ceiling);
  CeilingStep step{apply(synced, soft, boot, request, floor)};
  const auto* prepare = std::get_if<Prepare>(&request);
  if (step.verdict == Verdict::promise && !sets_a_fence(*prepare) &&
      prepare->ballot.round <= last_round) {
    INVARIANT(!ceiling.lost);  // or it was at most the ceiling
    soft.promised = prepare->ballot;
    synced.promised = synced_before;
    step.durable_changed = false;
    step.soft_changed = step.unsynced = true;
  } else if (step.durable_changed) {
    soft.promised.reset();  // may stay in the table: it is not above what is synced now
    ceiling.lost = false;
  } else {
    synced.promised = synced_before;
  }
  return step;
}

State state_of(const Durable& synced, const SoftState& soft, const BootId& boot,
               const PromiseCeiling& ceiling) {
  State state = state_of(synced, soft, boot);
  state.promised = promised_in_effect(synced, soft, ceiling);
  return state;
}

}  // namespace dexlock
