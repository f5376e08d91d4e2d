#include "protocol/session/releasing.hpp"

#include <algorithm>
#include <vector>

#include "protocol/paxos/choose.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/ticket_lists.hpp"
#include "protocol/session/release_change.hpp"
#include "protocol/session/ticket_posts.hpp"

namespace dexlock::phases {
namespace {

// One write makes the removals of all waiters that have left final. A waiter that was far back
// therefore pauses before it writes, and adds up to a round trip for each position.
constexpr Nanoseconds kShortestLeavingStep = std::chrono::milliseconds(1);
constexpr Nanoseconds kShortestLeavingPause = std::chrono::milliseconds(50);
constexpr Nanoseconds kLongestLeavingPause = std::chrono::milliseconds(200);
constexpr std::uint32_t kLeavingPausesMax = 3;

// Returns true if this client's job is done, and no client that it knows of would hand it the lock.
// It can then leave without a write, in which the many waiters for one job would compete. A client
// whose ID names no job may have an earlier version, which does not skip such waiters.
bool is_passed_over(const Contender& contender) {
  const LockView& view = contender.view();
  const State* chosen = is_job_client(contender.id()) ? surely_chosen(view.states()) : nullptr;
  if (chosen == nullptr || done_job(record_of(*chosen), contender.setup().job) == nullptr ||
      view.any_lists_me()) {
    return false;
  }
  const auto has_job = [](const Ticket& ticket) { return is_job_client(ticket.claim.client); };
  return std::ranges::all_of(view.states(), [&](const std::optional<State>& state) {
    return !state ||
           (std::ranges::all_of(record_of(*state).holders, is_job_client, &Holder::client) &&
            std::ranges::all_of(state->tickets, has_job));
  });
}

// A release on a piggybacked promise does not ask the servers who waits, so it has to use the queue
// that the client already knows. Returns nothing if that could pick a successor that has left.
std::optional<std::vector<Ticket>> known_waiters(const Contender& contender,
                                                 const GrantHistory& history, const Record& base) {
  std::vector<Ticket> waiting = contender.place().others();
  if (waiting.empty() || !contender.setup().queues) {
    return std::vector<Ticket>();
  }
  if (contender.place().distrusted()) {
    return std::nullopt;
  }
  waiting = without_done_jobs(std::move(waiting), base.done);
  if (history.done()) {
    waiting = without_done_jobs(std::move(waiting), {*history.done()});
  }
  // The previous holder removed its ticket from each server before it released the lock there. A
  // server that lacks this client's grant may therefore still show that ticket.
  TicketLists lists(contender.view().states().size());
  for (const auto& state : contender.view().states()) {
    if (state && state->accepted >= history.ballot()) {
      lists.add(state->tickets, state->queue.has_value());
    }
  }
  std::erase_if(waiting, [&](const Ticket& ticket) { return !lists.any_shows(ticket); });
  const auto may_have_left = [&](const Ticket& successor) {
    return lists.standing_of(successor) != Standing::complete;
  };
  if (std::ranges::any_of(heirs(Record{}, waiting), may_have_left)) {
    return std::nullopt;
  }
  return waiting;
}

// A live waiter that gets no handover finds the lock free, and takes it in its turn.
auto release_to_trusted(const PlaceInLine& place) {
  return [watch = place.distrusted()](const Record& base, ReleaseSpec spec) {
    const auto is_silent = [&](const Ticket& ticket) {
      return watch && ticket.claim.client != spec.client && !watch->is_alive(ticket);
    };
    spec.waiting.erase(std::ranges::find_if(spec.waiting, is_silent), spec.waiting.end());
    return release(base, std::move(spec));
  };
}

ChangeFunction after_amendment(Alter amendment, ReleaseSpec spec, ChangeFunction release) {
  return [amendment = std::move(amendment), spec = std::move(spec), release = std::move(release)](
             const Record& base, const std::vector<Ticket>& queue) {
    return release(amendment.change(base, spec).next.value_or(base), queue);
  };
}

struct ReleasePlan {
  PromiseUse promise = PromiseUse::none;
  bool is_plain = false;
  std::vector<Ticket> waiting{};
};

// If a promise has been saved, a copy of the saved state may use it too. Such a promise therefore
// carries only the plain release, which depends on nothing but the promised value.
ReleasePlan plan_release(const Attempts& attempts, const Contender& contender,
                         const GrantHistory& history) {
  const NextBallot& next_ballot = attempts.next_ballot();
  const SessionSetup& setup = contender.setup();
  const bool stores_result = history.done() || history.outcome() || history.amendment();
  const bool may_be_plain =
      !setup.fences && !stores_result && next_ballot.for_plain_release(history.token()) != nullptr;
  if (may_be_plain && next_ballot.peek(PromiseUse::restored) != nullptr) {
    return {.promise = PromiseUse::restored, .is_plain = true};
  }
  const Sticky* own = next_ballot.peek(PromiseUse::own);
  if (own == nullptr || !attempts.proposer().can_use(*own) ||
      (stores_result && saves_promises(setup))) {
    return {};
  }
  auto waiting = known_waiters(contender, history, own->base);
  if (!waiting) {
    return {};
  }
  const bool is_plain = may_be_plain && waiting->empty();
  return {.promise = PromiseUse::own, .is_plain = is_plain, .waiting = std::move(*waiting)};
}

NextStep released_without_write(SessionStep& step) {
  step.report(Released{});
  return Finish{};
}

}  // namespace

NextStep Releasing::begin(SessionStep& step, Attempts& attempts, Contender& contender,
                          const GrantHistory& history, std::optional<std::size_t> far_back_at) {
  step.output.save = true;
  attempts.cancel();
  attempts.reset_backoff();
  const std::optional<SavedPlace> place = contender.place().saved();
  const std::optional<Post> removal = contender.place().leave();
  if (!history.may_be_listed() || (far_back_at && !removal)) {
    send_removal(step, attempts, removal);
    return released_without_write(step);
  }
  if (removal) {
    removal_.emplace(*removal, attempts.next_id(), contender.setup().servers);
    saved_place_ = place;
    far_back_at_ = far_back_at;
    // These waiters try to avoid a write, in which thousands that give up together would compete
    // with each other and with the holder.
    if (far_back_at || is_passed_over(contender)) {
      attempts.read(step, *removal);
      return Stay{};
    }
    send_removal(step, attempts, removal);
  }
  return propose(step.now, attempts, contender, history);
}

// The removal may have been lost together with the last attempt, so each attempt repeats it.
NextStep Releasing::attempt(SessionStep& step, Attempts& attempts, const Contender& contender,
                            const GrantHistory& history) {
  if (is_leaving_queue(contender)) {
    if (has_left_without_write(attempts, contender.view())) {  // A notification has shown a write.
      return released_without_write(step);
    }
    if (far_back_at_) {
      attempts.read(step, removal_->post());
      return Stay{};
    }
    send_removal(step, attempts, removal_->post());
  }
  return propose(step.now, attempts, contender, history);
}

void Releasing::follow(const Attempts& attempts, const Contender& contender) {
  if (is_leaving_queue(contender)) {
    removal_ = TicketRemoval(removal_->post(), attempts.next_id(), contender.setup().servers);
  }
}

NextStep Releasing::on_reply(const ReceivedReply& reply, const Contender& contender) {
  const Answer* answer = reply.answer();
  if (answer != nullptr && evidence_) {
    evidence_->on_reply(reply.server, reply.attempt, *answer);
  }
  if (answer != nullptr && is_leaving_queue(contender) && reply.attempt != kNotification) {
    removal_->on_answer(reply.server, reply.attempt, answer->state);
  }
  return Stay{};
}

NextStep Releasing::on_read(SessionStep& step, Attempts& attempts, const Contender& contender,
                            const GrantHistory& history) {
  const LockView& view = contender.view();
  if (is_passed_over(contender) || has_left_without_write(attempts, view)) {
    return released_without_write(step);
  }
  const auto has_writer = [&](const std::optional<State>& state) {
    return state && removal_->is_overtaken_in(*state);
  };
  if (!far_back_at_ || view.any_lists_me() || attempts.may_write_late() ||
      pauses_ >= (std::ranges::any_of(view.states(), has_writer) ? kLeavingPausesMax : 1)) {
    return propose(step.now, attempts, contender, history);
  }
  ++pauses_;
  const Nanoseconds spread = std::max(attempts.round_trip(), kShortestLeavingStep) *
                             static_cast<std::int64_t>(*far_back_at_);
  const Nanoseconds jitter = attempts.draw_jitter(std::min(spread, kLongestLeavingPause));
  attempts.pause(kShortestLeavingPause + jitter, step.now);
  return Stay{};
}

// A delayed write to a compare-and-swap store could still add the ticket, until the key changes.
bool Releasing::has_left_without_write(const Attempts& attempts, const LockView& view) const {
  const State* chosen = surely_chosen(view.states());
  return far_back_at_ && !attempts.may_write_late() && !view.any_lists_me() && chosen != nullptr &&
         removal_->is_final_at(chosen->accepted);
}

NextStep Releasing::propose(Instant now, Attempts& attempts, const Contender& contender,
                            const GrantHistory& history) {
  const FencingToken token = history.token();
  ReleasePlan plan = plan_release(attempts, contender, history);
  // A client that has held the lock twice in a row is likely to ask for it again.
  const Value& record = history.record();
  const bool repeats = record && record->last && record->last->client == contender.id();
  Operation operation{
      .intent = Intent::plain,
      .want_sticky =
          contender.setup().sticky_promises && repeats && plan.promise != PromiseUse::restored,
      // The fast request of a client that gives up may still arrive on an earlier connection.
      .open = token.value != 0 || !history.has_sent_fast()};
  OpId op = plan.is_plain ? plain_release_op(token) : attempts.draw_op();
  if (plan.is_plain) {
    operation.change = [token](const Record& base, const auto&) {
      return plain_release(base, token);
    };
  } else if (plan.promise == PromiseUse::own) {
    ReleaseSpec spec = release_spec(contender, history, op);
    spec.waiting = std::move(plan.waiting);
    operation.change = [spec = std::move(spec)](const Record& base, const auto&) {
      return release(base, spec);
    };
  } else {
    operation.change =
        with_waiters(release_to_trusted(contender.place()), release_spec(contender, history, op),
                     contender.place().departed(now));
  }
  if (history.amendment()) {
    operation.change = after_amendment(*history.amendment(), release_spec(contender, history, op),
                                       std::move(operation.change));
  }
  if (evidence_) {
    evidence_->expect(op);
  }
  return Propose{std::move(operation), plan.promise};
}

void Releasing::on_value_sent(const SentValue& sent, std::size_t servers) {
  if (evidence_) {
    evidence_->on_proposed(sent.attempt, sent.value, servers);
  }
}

NextStep Releasing::on_outcome(SessionStep& step, Attempts& attempts, const Contender& contender,
                               GrantHistory& history, const Outcome& outcome) {
  if (const auto* chosen = std::get_if<Chosen>(&outcome)) {
    if (const auto pause = evidence_ ? evidence_->next_pause(chosen->value) : std::nullopt) {
      attempts.pause(*pause, step.now);
      return Stay{};
    }
    // A proposer that saw the ticket before its removal could still get a handover chosen.
    if (!is_leaving_queue(contender) || removal_->is_final_at(chosen->ballot)) {
      return on_chosen(step, attempts, history, *chosen);
    }
  }
  if (evidence_ && evidence_->needs_read()) {
    evidence_->on_read_sent(attempts.send_to_all(step, Read{}));
  }
  const auto* declined = std::get_if<DeclinedBy>(&outcome);
  if (declined != nullptr && declined->declined == Declined::too_new) {
    step.report(Closed{declined->declined, declined->base});
    return Finish{};
  }
  limit_backoff(attempts, contender);
  attempts.back_off(step.now);
  return Stay{};
}

// On a single server, a newly accepted ballot means that the rival has finished, so a pause would
// only leave the lock idle. A holder then pauses only for the other holders, which may release too.
void Releasing::limit_backoff(Attempts& attempts, const Contender& contender) {
  const State* newest = contender.view().newest();
  if (contender.setup().servers == 1 && newest != nullptr && contender.is_listed() &&
      std::exchange(lost_to_, newest->accepted) < newest->accepted) {
    const auto others = static_cast<std::uint32_t>(record_of(*newest).holders.size() - 1);
    attempts.reset_backoff(std::min(attempts.conflicts(), others));
  }
}

NextStep Releasing::on_chosen(SessionStep& step, Attempts& attempts, GrantHistory& history,
                              const Chosen& chosen) const {
  if (!handover_.text.empty() && chosen.value->op == handover_) {
    step.report(HandedOver{chosen.value});
  }
  const DoneJob* stored = history.done() ? done_job(chosen.value, history.done()->key) : nullptr;
  const bool done = stored != nullptr && stored->token == history.done()->token;
  step.report(Released{
      .done = done, .taken_away = !done && evidence_ && evidence_->was_taken_away(chosen.value)});
  history.on_released(chosen);
  if (chosen.value->is_free()) {
    attempts.next_ballot().keep(chosen.sticky);
  }
  step.output.save = true;
  return Finish{};
}

}  // namespace dexlock::phases
