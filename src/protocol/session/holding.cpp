#include "protocol/session/holding.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/invariant.hpp"
#include "protocol/paxos/choose.hpp"
#include "protocol/record/longer_terms.hpp"
#include "protocol/record/ticket_lists.hpp"
#include "protocol/session/heartbeat_reply.hpp"
#include "protocol/session/inspecting.hpp"
#include "protocol/session/release_change.hpp"
#include "protocol/session/ticket_posts.hpp"

namespace dexlock::phases {
namespace {

Heartbeat heartbeat(const GrantHistory& history, std::uint32_t number) {
  return Heartbeat{history.token(), number, history.ballot(), history.own_grant()};
}

// Returns true if the client is the only holder, and no server has shown a later value or a waiter.
bool holds_alone(const LockView& view, const GrantHistory& history) {
  return history.record()->holders.size() == 1 && history.record()->capacity == 1 &&
         std::ranges::all_of(view.states(), [&](const std::optional<State>& state) {
           return !state || (state->accepted <= history.ballot() && state->tickets.empty());
         });
}

}  // namespace

NextStep Holding::begin(SessionStep& step, Attempts& attempts, Contender& contender,
                        GrantHistory& history, bool by_handover) {
  step.output.save = true;
  if (auto next = check_deadline(step, attempts)) {
    return std::move(*next);
  }
  step.report(Granted{history.token(), by_handover});
  // A successor has only the claim time, so it renews the lease immediately.
  return by_handover ? renew(step, attempts, contender, history) : Stay{};
}

std::optional<NextStep> Holding::check_deadline(SessionStep& step, Attempts& attempts) const {
  if (deadline().holds(step.now)) {
    return std::nullopt;
  }
  return lose(step, attempts,
              {.why = "no majority of the lock servers confirmed it in time", .expired = true});
}

NextStep Holding::lose(SessionStep& step, Attempts& attempts, Lost lost) const {
  attempts.next_ballot().discard();
  step.output.save = true;
  step.report(std::move(lost));
  if (std::holds_alternative<PendingRead>(task_)) {
    return KeepReading{};
  }
  attempts.cancel();
  return Finish{};
}

NextStep Holding::on_alarm(SessionStep& step, Attempts& attempts, const Ballot& ballot) const {
  NextStep next = lose(step, attempts, {.why = "conflicting updates to the lock were detected"});
  step.report(AlarmRaised{ballot});
  return next;
}

void Holding::save_to(Saved& saved, const Attempts& attempts, const SessionSetup& setup,
                      const GrantHistory& history) const {
  saved.token = history.token();
  saved.record = history.record();
  saved.start = deadline().start();
  saved.lease = deadline().lease();
  const Sticky* promise = attempts.next_ballot().for_plain_release(history.token());
  if (promise != nullptr && saves_promises(setup)) {
    saved.sticky = *promise;
  }
}

NextStep Holding::renew(SessionStep& step, Attempts& attempts, Contender& contender,
                        GrantHistory& history) {
  if (auto next = check_deadline(step, attempts)) {
    return std::move(*next);
  }
  send_removal(step, attempts, contender.place().leave());
  const auto number = renewals_.beat(attempts.next_id(), step.now);
  if (!number) {
    return lose(step, attempts,
                {.why = "the heartbeat counter has reached its limit; acquire the lock again, and "
                        "reboot this machine first if it has been up for over six years"});
  }
  history.before_heartbeat(*number);
  step.output.save = true;
  attempts.send_to_all(step, heartbeat(history, *number));
  return Stay{};
}

std::optional<BriefRenewal> Holding::renew_briefly(Instant now, Attempts& attempts,
                                                   GrantHistory& history) {
  const OpId& op = history.record()->op;
  const bool may_renew = is_undisturbed_ && !op.text.empty() && deadline().holds(now);
  const auto number = may_renew ? renewals_.beat(attempts.next_id(), now) : std::nullopt;
  if (!number) {
    return std::nullopt;
  }
  history.before_heartbeat(*number);
  return BriefRenewal{attempts.draw_id(), {history.token(), *number, op}};
}

NextStep Holding::follow(SessionStep& step, Attempts& attempts, Contender& contender,
                         GrantHistory& history) {
  renewals_.follow(contender.setup().servers);
  is_undisturbed_ = false;
  return renew(step, attempts, contender, history);
}

NextStep Holding::on_reply(SessionStep& step, Attempts& attempts, const Contender& contender,
                           const GrantHistory& history, const ReceivedReply& reply) {
  if (auto next = check_deadline(step, attempts)) {
    return std::move(*next);
  }
  const Answer* answer = reply.answer();
  if (answer != nullptr) {
    is_undisturbed_ = false;
    if (contender.setup().listens) {
      report_release_requests(step, contender.view(), history.token());
    }
  }
  if (Renewals::Beat* beat = renewals_.find(reply.attempt)) {
    return on_heartbeat_reply(step, attempts, contender, history, *beat, reply);
  }
  if (answer == nullptr || attempts.owns(reply.attempt)) {
    return Stay{};
  }
  if (answer->verdict == Verdict::two_values) {
    return on_alarm(step, attempts, history.ballot());
  }
  // A lagging server has accepted the grant, so it can now take the heartbeat that it missed.
  const Renewals::Beat* missed = renewals_.missed_by(reply.server);
  if (missed != nullptr && answer->verdict == Verdict::accepted &&
      answer->state.accepted == history.ballot()) {
    step.output.sends.push_back(
        Send{reply.server, missed->poll.attempt, heartbeat(history, missed->number)});
  }
  return Stay{};
}

// Reports each request once, unless it was addressed to an earlier holder.
void Holding::report_release_requests(SessionStep& step, const LockView& view, FencingToken token) {
  const auto report = [&](const Boxed<Plea>& request, bool newer) {
    if (request && request->token >= token && reported_requests_.insert(request->op).second) {
      step.report(ReleaseRequested{*request, newer});
    }
  };
  if (const State* chosen = surely_chosen(view.states())) {
    report(record_of(*chosen).plea, false);
    report(record_of(*chosen).newer, true);
  }
}

NextStep Holding::on_heartbeat_reply(SessionStep& step, Attempts& attempts,
                                     const Contender& contender, const GrantHistory& history,
                                     Renewals::Beat& beat, const ReceivedReply& reply) {
  HeartbeatReply meaning;
  if (const Answer* answer = reply.answer()) {
    meaning = classify_heartbeat_reply(*answer, contender.setup(), history);
    is_undisturbed_ = holds_alone(contender.view(), history);
  }
  if (meaning.loss != nullptr) {
    return lose(step, attempts, {.why = meaning.loss});
  }
  if (meaning.lacks_grant) {
    attempts.send_to(step, reply.server,
                     Accept{history.ballot(), history.record(), std::nullopt, false});
  }
  return on_progress(step, attempts, contender, history, beat,
                     renewals_.heard(beat, reply.server, meaning.sign));
}

NextStep Holding::on_brief_reply(SessionStep& step, Attempts& attempts, const Contender& contender,
                                 const GrantHistory& history, std::size_t server, AttemptId attempt,
                                 bool noted) {
  if (auto next = check_deadline(step, attempts)) {
    return std::move(*next);
  }
  Renewals::Beat* beat = renewals_.find(attempt);
  if (beat != nullptr && noted) {
    return on_progress(step, attempts, contender, history, *beat,
                       renewals_.heard(*beat, server, Renewals::Sign::acknowledged));
  }
  if (beat != nullptr) {
    step.output.sends.push_back(Send{server, attempt, heartbeat(history, beat->number)});
  }
  return Stay{};
}

NextStep Holding::on_progress(SessionStep& step, Attempts& attempts, const Contender& contender,
                              const GrantHistory& history, const Renewals::Beat& beat,
                              Renewals::Progress progress) {
  if (progress == Renewals::Progress::renewed) {
    step.output.save = true;
    step.report(Renewed{beat.start});
    // A client without saved state cannot tell that a waiter is dead, and would count it against
    // its limit on the queue. The holder has watched the queue for long enough.
    if (contender.setup().queues) {
      remove_expired_tickets(step, attempts, contender.place());
    }
  } else if (progress == Renewals::Progress::failed) {
    step.report(NoQuorum{});
  } else if (progress == Renewals::Progress::blocked && !attempts.is_busy() &&
             !attempts.is_paused()) {
    return propose_write(step, attempts, contender, history);
  }
  return Stay{};
}

NextStep Holding::write(SessionStep& step, Attempts& attempts, const Contender& contender,
                        const GrantHistory& history, HolderWrite write) {
  if (auto next = check_deadline(step, attempts)) {
    return std::move(*next);
  }
  INVARIANT(!std::holds_alternative<PendingRead>(task_));
  write_ = std::move(write);
  write_->op = attempts.draw_op();
  if (attempts.is_busy() || attempts.is_paused()) {
    return Stay{};
  }
  return propose_write(step, attempts, contender, history);
}

// Without a pending write, this confirms the record at a new ballot, which lifts a fence and
// updates lagging servers. No write renews the lease, because observers watch only heartbeats.
NextStep Holding::propose_write(SessionStep& step, Attempts& attempts, const Contender& contender,
                                const GrantHistory& history) {
  step.output.save = true;            // The proposal discards a promise that may have been saved.
  if (write_ && write_->lengthens) {  // Observers may already be timing an earlier attempt.
    write_->op = lengthening_op(attempts.draw_op());
  }
  auto change = [client = contender.id(), token = history.token(), write = write_](
                    const Record& base, const auto&) {
    return write ? write->change(base, client, token, write->op) : confirm(base, client, token);
  };
  // A saved promise may carry only the plain release, and a later value has superseded any promise.
  const State* newest = contender.view().newest();
  const bool uses_promise = write_ && !write_->lengthens && !saves_promises(contender.setup()) &&
                            (newest == nullptr || newest->accepted <= history.ballot());
  return Propose{
      Operation{.change = std::move(change), .want_sticky = contender.setup().sticky_promises},
      uses_promise ? PromiseUse::own : PromiseUse::none};
}

NextStep Holding::hand_over(SessionStep& step, Attempts& attempts, const Contender& contender,
                            const GrantHistory& history, std::optional<ClientId> successor) {
  if (auto next = check_deadline(step, attempts)) {
    return std::move(*next);
  }
  const std::vector<Ticket> waiting = contender.place().others();
  const auto named = std::ranges::find_if(
      waiting, [&](const Ticket& one) { return one.claim.client == successor; });
  const bool is_far_back = named != waiting.end() && named->ttl == kTicketOfSleeper;
  task_ = PendingHandover{successor, attempts.draw_op(),
                          is_far_back ? std::optional(*named) : std::nullopt};
  attempts.reset_backoff();
  return attempt(step, attempts, contender, history);
}

NextStep Holding::read(SessionStep& step, Attempts& attempts) {
  task_ = PendingRead{};
  return Inspecting::attempt(step, attempts);
}

NextStep Holding::on_read(SessionStep& step) {
  task_ = std::monostate{};
  step.report(LockRead{});
  return Stay{};
}

NextStep Holding::attempt(SessionStep& step, Attempts& attempts, const Contender& contender,
                          const GrantHistory& history) {
  if (std::holds_alternative<PendingRead>(task_)) {
    return Inspecting::attempt(step, attempts);
  }
  const auto* handover = std::get_if<PendingHandover>(&task_);
  if (handover == nullptr) {
    return propose_write(step, attempts, contender, history);
  }
  // A handover uses no piggybacked promise, because only a prepare shows who is waiting.
  step.output.save = true;
  auto change = [successor = handover->successor, far_back = handover->far_back,
                 token = history.token()](const Record& base, ReleaseSpec spec) {
    if (far_back && !shows(spec.waiting, *far_back)) {
      spec.waiting.push_back(*far_back);
    }
    spec.token = token;
    return dexlock::hand_over(base, successor, std::move(spec));
  };
  return Propose{Operation{
      .change = with_waiters(std::move(change), release_spec(contender, history, handover->op),
                             contender.place().departed(step.now)),
      .want_sticky = false,
      .open = true}};
}

NextStep Holding::on_value_sent() const {
  const auto* handover = std::get_if<PendingHandover>(&task_);
  return handover != nullptr ? NextStep(CompleteHandover{handover->op}) : Stay{};
}

NextStep Holding::on_outcome(SessionStep& step, Attempts& attempts, Contender& contender,
                             GrantHistory& history, const Outcome& outcome) {
  if (const auto* chosen = std::get_if<Chosen>(&outcome)) {
    return on_written(step, attempts, contender, history, *chosen);
  }
  if (const auto* declined = std::get_if<DeclinedBy>(&outcome)) {
    return on_declined(step, attempts, contender, history, *declined);
  }
  if (lacks_majority(outcome) && std::holds_alternative<PendingHandover>(task_)) {
    attempts.wait_out_outage(step);
  } else {
    attempts.back_off(step.now);
  }
  return Stay{};
}

NextStep Holding::on_written(SessionStep& step, Attempts& attempts, Contender& contender,
                             GrantHistory& history, const Chosen& chosen) {
  attempts.reset_backoff();
  attempts.next_ballot().keep(chosen.sticky);
  history.on_confirmed(chosen);
  step.output.save = true;
  bool renews = renewals_.awaits_majority();  // That heartbeat may have needed this write.
  if (write_ && write_->op == chosen.value->op) {
    if (write_->lengthens) {  // As with a grant, no client saw this entry before it was sent.
      renewals_.lengthen(chosen.value->find(history.token())->terms.lease, chosen.sent);
      renews = true;
    }
    write_.reset();
    step.report(Stored{});
  }
  NextStep next = renews ? renew(step, attempts, contender, history) : Stay{};
  if (std::holds_alternative<Stay>(next) && write_) {  // It was requested during this proposal.
    return propose_write(step, attempts, contender, history);
  }
  return next;
}

NextStep Holding::on_declined(SessionStep& step, Attempts& attempts, const Contender& contender,
                              const GrantHistory& history, const DeclinedBy& declined) {
  if (declined.declined == Declined::not_held) {
    return lose(step, attempts, {.why = kTakenAway});
  }
  if (std::holds_alternative<PendingHandover>(task_)) {
    task_ = std::monostate{};
    step.report(NotHandedOver{declined.declined, declined.base});
    return write_ ? propose_write(step, attempts, contender, history) : Stay{};
  }
  write_.reset();
  step.report(NotStored{});
  return propose_write(step, attempts, contender, history);
}

}  // namespace dexlock::phases
