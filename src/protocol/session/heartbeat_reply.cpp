#include "protocol/session/heartbeat_reply.hpp"

#include "protocol/record/longer_terms.hpp"

namespace dexlock::phases {
namespace {

// A value above the holder's ballot, or on the only server, must descend from the grant. If it
// lists the token for another client, a server was rolled back and has granted the same token
// again.
bool is_granted_to_another(const State& state, const SessionSetup& setup,
                           const GrantHistory& history) {
  const Holder* holder = state.value ? state.value->find(history.token()) : nullptr;
  return holder != nullptr && holder->client != setup.claim.client &&
         (state.accepted > history.ballot() || setup.servers == 1);
}

// The reply to a raise of the timeouts can arrive after a failover has lost that raise, and after
// the holder has been resumed with its earlier timeouts. Observers then wait only for those.
bool lacks_longer_terms(const State& state, const Holder& mine) {
  const Holder* listed = state.value ? state.value->find(mine.token) : nullptr;
  return listed != nullptr && !is_as_long(listed->terms, mine.terms);
}

}  // namespace

HeartbeatReply classify_heartbeat_reply(const Answer& answer, const SessionSetup& setup,
                                        const GrantHistory& history) {
  const auto& [verdict, state] = answer;
  if (verdict == Verdict::gone) {
    return {.loss = kTakenAway};
  }
  if (verdict == Verdict::beating && is_granted_to_another(state, setup, history)) {
    return {.loss = "the lock servers lost their record of it and granted it to another client"};
  }
  const bool is_lagging = state.accepted < history.ballot();
  // At a fast ballot, the server may have voted for another value.
  const bool can_accept = state.promised <= history.ballot() && history.ballot().fast == 0;
  // A server that lists a successor only in an unchosen value may later appear never to have listed
  // it. Observers would then overlook that it has lost this heartbeat in a reboot.
  const Holder* mine = history.record()->find(history.token());
  const bool may_lack_handover = setup.servers > 1 && is_lagging && mine != nullptr && mine->ticket;
  if (setup.servers == 1 && mine != nullptr && lacks_longer_terms(state, *mine)) {
    return {.sign = Renewals::Sign::missed};
  }

  HeartbeatReply reply{.lacks_grant = can_accept && is_lagging};
  if (verdict == Verdict::behind || (verdict == Verdict::beating && may_lack_handover)) {
    reply.sign = can_accept ? Renewals::Sign::missed : Renewals::Sign::blocked;
  } else if (verdict == Verdict::beating) {
    reply.sign = Renewals::Sign::acknowledged;
  } else if (verdict == Verdict::fenced) {
    reply.sign = Renewals::Sign::blocked;
  }
  return reply;
}

}  // namespace dexlock::phases
