#include "protocol/session/amendment.hpp"

#include <utility>

#include "protocol/record/annotations.hpp"
#include "protocol/record/run_log.hpp"

namespace dexlock {
namespace {

// The holder is recorded as expired, so that its crash stays visible. It also counts as fenced,
// because all of its processes are known to have exited.
Change release_as_crashed(const ReleaseDead& dead, const Record& base, ReleaseSpec spec) {
  spec.client = dead.client;
  spec.token = dead.token;
  spec.used_token = dead.is_unclaimed ? FencingToken{} : dead.token;
  const WallTime now = spec.now;
  Change change = release(base, std::move(spec));
  const Holder* holder = base.find(dead.token);
  if (!change.next || dead.is_unclaimed || holder == nullptr || holder->client != dead.client) {
    return change;
  }
  if (change.next->last != base.last) {
    if (auto& departed = change.next->last) {
      departed->how = EndKind::expired;
      departed->fenced = true;
    }
  } else {
    note_hidden_departure(*change.next, *holder, EndKind::expired);
  }
  log_lost_hold(*change.next, *holder, EndKind::expired, now);
  return change;
}

}  // namespace

Change apply_amendment(const Amendment& amendment, const Record& base, ReleaseSpec spec) {
  if (const auto* broken = std::get_if<BreakHolder>(&amendment)) {
    return break_holder(base, broken->token, spec);
  }
  if (const auto* frozen = std::get_if<PutOnHold>(&amendment)) {
    return hold(base, frozen->note, spec.op);
  }
  if (const auto* altered = std::get_if<Alter>(&amendment)) {
    return altered->change(base, spec);
  }
  if (const auto* dead = std::get_if<ReleaseDead>(&amendment)) {
    return release_as_crashed(*dead, base, std::move(spec));
  }
  return lift(base, spec, std::get<LiftHold>(amendment).which);
}

}  // namespace dexlock
