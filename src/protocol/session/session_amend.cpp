// How a lock changes on purpose: its holder hands it over to a waiter, or somebody who has no part
// in it breaks a holder, holds it for maintenance, or sends what a dead client can send no more.
#include <algorithm>
#include <utility>

#include "base/invariant.hpp"
#include "protocol/record/annotations.hpp"
#include "protocol/record/run_log.hpp"
#include "protocol/record/ticket_lists.hpp"
#include "protocol/session/session.hpp"

namespace dexlock {
namespace {

// The holder is recorded as expired, so that its crash stays visible. It also counts as fenced,
// because all of its processes are known to have exited.
Change release_as_crashed(const ReleaseDead& dead, const Record& base, ReleaseSpec spec) {
  spec.client = dead.client;
  spec.token = dead.token;
  const WallTime now = spec.now;
  Change change = release(base, std::move(spec));
  const Holder* holder = base.find(dead.token);
  if (!change.next || holder == nullptr || holder->client != dead.client) {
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

Change amended(const Amendment& amendment, const Record& base, ReleaseSpec as) {
  if (const auto* broken = std::get_if<BreakHolder>(&amendment)) {
    return break_holder(base, broken->token, as);
  }
  if (const auto* held = std::get_if<PutOnHold>(&amendment)) {
    return hold(base, held->note, as.op);
  }
  if (const auto* altered = std::get_if<Alter>(&amendment)) {
    return altered->change(base, as);
  }
  if (const auto* dead = std::get_if<ReleaseDead>(&amendment)) {
    return release_as_crashed(*dead, base, std::move(as));
  }
  return lift(base, as, std::get<LiftHold>(amendment).which);
}

}  // namespace

SessionOutput Session::hand_over(std::optional<ClientId> successor, Instant now) {
  INVARIANT(std::holds_alternative<Nothing>(task_));
  INVARIANT(proposer_.idle());
  SessionOutput output;
  if (lapse(output, now) || !belief()) {  // Without a belief, Lost has already been reported.
    return output;
  }
  const std::vector<Ticket> waiting = others_waiting();
  const auto named = std::ranges::find_if(
      waiting, [&](const Ticket& one) { return one.claim.client == successor; });
  const bool is_far = named != waiting.end() && named->ttl == kTicketOfSleeper;
  task_ =
      HandingOver{std::move(successor), draw_op(), is_far ? std::optional(*named) : std::nullopt};
  conflicts_ = 0;
  start_hand_over(output, now);
  return output;
}

// Never on a sticky promise: only servers that are asked tell who waits.
void Session::start_hand_over(SessionOutput& output, Instant now) {
  sticky_.reset();
  plain_sticky_.reset();
  output.save = true;
  const auto& [successor, op, far_back] = std::get<HandingOver>(task_);
  const auto change = [to = successor, far = far_back, token = token_](const Record& base,
                                                                       ReleaseSpec spec) {
    if (far && !shows(spec.waiting, *far)) {
      spec.waiting.push_back(*far);
    }
    spec.token = token;
    return dexlock::hand_over(base, to, std::move(spec));
  };
  start(output,
        Operation{.change = passing_on(op, change, now), .want_sticky = false, .open = true},
        std::nullopt, now);
}

SessionOutput Session::view(Instant now) {
  INVARIANT(std::holds_alternative<Nothing>(task_));
  INVARIANT(proposer_.idle());
  task_ = Viewing{};
  SessionOutput output;
  look(output, now);
  return output;
}

SessionOutput Session::amend(Amendment amendment, Instant now) {
  INVARIANT(std::holds_alternative<Nothing>(task_));
  INVARIANT(proposer_.idle());
  INVARIANT(!belief());
  task_ = Amending{std::move(amendment), draw_op()};
  conflicts_ = 0;
  SessionOutput output;
  start_amend(output, now);
  return output;
}

// Whom nothing listed shows is not fenced. The change function decides on what a majority knows.
void Session::start_amend(SessionOutput& output, Instant now) {
  const auto& [amendment, op, sent] = std::get<Amending>(task_);
  const auto change = [todo = amendment](const Record& base, const ReleaseSpec& spec) {
    return amended(todo, base, spec);
  };
  Operation operation{.change = passing_on(op, change, now), .want_sticky = false};
  if (const auto* broken = std::get_if<BreakHolder>(&amendment)) {
    const bool listed = std::ranges::any_of(view_.states(), [&](const std::optional<State>& state) {
      return state && record_of(*state).find(broken->token) != nullptr;
    });
    operation.intent = listed ? Intent::force : Intent::plain;
    operation.victim = broken->token;
  }
  const auto* altered = std::get_if<Alter>(&amendment);
  operation.open =
      altered != nullptr ? altered->opens : !std::holds_alternative<PutOnHold>(amendment);
  start(output, std::move(operation), std::nullopt, now);
}

}  // namespace dexlock
