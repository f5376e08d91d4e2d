#include "protocol/session/acquiring.hpp"

#include <algorithm>

#include "base/invariant.hpp"
#include "protocol/paxos/choose.hpp"
#include "protocol/paxos/group.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/reservation.hpp"
#include "protocol/record/ticket_lists.hpp"
#include "protocol/session/received_handover.hpp"
#include "protocol/session/ticket_posts.hpp"

namespace dexlock::phases {
namespace {

// A client tries this often in a row to decide a fast ballot that has no winner.
constexpr std::uint32_t kUndecidedMax = 6;

// Applies `grant` without the reservations that have lapsed by `now`. It runs on the record that a
// majority has promised, so a renewal that was chosen in the meantime keeps its reservation.
template <class Grant>
auto after_lapsed_reservations(Grant grant, ReservationWatch watch, Instant now) {
  return [grant = std::move(grant), watch = std::move(watch), now](
             const Record& base, const AcquireSpec& spec, const std::vector<Ticket>& waiting) {
    const Record rest = watch.without_lapsed(base, spec.reservation_key, spec.now, now);
    Change change = grant(rest, spec, waiting);
    if (change.next == rest) {
      change.next = base;  // A record that is only written back must stay as it is.
    }
    return change;
  };
}

// `observed` is the record that determined the observation time.
GrantChange eviction_change(const EvictionBasis& basis, const Record& observed,
                            std::size_t servers) {
  const Holder* holder = observed.find(basis.victim);
  const bool may_be_offer =
      holder != nullptr && holder->ticket && keeps_heartbeats(observed, holder->token, servers);
  return [victim = basis.victim, is_unclaimed = basis.is_unclaimed, may_be_offer, servers](
             const Record& base, const AcquireSpec& spec, const std::vector<Ticket>& waiting) {
    if (may_be_offer && !keeps_heartbeats(base, victim.token, servers)) {
      return Change::decline(Declined::held);  // The observation may have been too short.
    }
    return may_be_offer && is_unclaimed ? evict_offer(base, victim, spec, waiting)
                                        : evict(base, victim, spec, waiting);
  };
}

// Lets `grant` see the live waiters ahead of a client that polls in turn. A promise from a
// plain-file store may list no tickets, so those of the latest listing count too.
GrantChange behind_earlier_waiters(GrantChange grant, const PlaceInLine& place) {
  return [grant = std::move(grant), known = place.others(), own = place.repeat()](
             const Record& base, const AcquireSpec& spec, std::vector<Ticket> ahead) {
    ahead.insert(ahead.end(), known.begin(), known.end());
    std::erase_if(ahead, [&](const Ticket& other) {
      return other.claim.client == spec.claim.client || base.find(other.claim.client) != nullptr ||
             (own && !senior(other, own->ticket));
    });
    return grant(base, spec, merge_tickets(std::move(ahead)));
  };
}

NextStep give_up(SessionStep& step, Event reason) {
  step.output.events.push_back(std::move(reason));
  return BeginReleasing{};
}

AlreadyDone already_done(const Record& record, const std::string& job) {
  const DoneJob* done = done_job(record, job);
  return AlreadyDone{done != nullptr ? *done : DoneJob{.key = job}};
}

// Returns the reason if a chosen record shows that the client no longer needs the lock.
std::optional<Event> reason_to_give_up(Contender& contender) {
  const SessionSetup& setup = contender.setup();
  const bool has_job = !setup.job.empty() || setup.replaceable;
  const State* chosen = has_job ? surely_chosen(contender.view().states()) : nullptr;
  if (chosen == nullptr) {
    return std::nullopt;
  }
  const Record& record = record_of(*chosen);
  if (is_done(record, setup.job)) {
    return already_done(record, setup.job);
  }
  if (contender.note_newer_job(record) && setup.replaceable) {
    return Superseded{*record.newer};
  }
  return std::nullopt;
}

NextStep accept_handover(SessionStep& step, Attempts& attempts, PlaceInLine& place,
                         GrantHistory& history, ReceivedHandover handover) {
  attempts.cancel();
  attempts.next_ballot().keep(std::move(handover.promise));
  history.on_handover(handover.token, handover.ballot, std::move(handover.record));
  send_removal(step, attempts, place.drop_ticket());
  return BeginHolding{.deadline = handover.deadline, .lease = handover.lease, .by_handover = true};
}

}  // namespace

NextStep Acquiring::begin(SessionStep& step, Attempts& attempts, Contender& contender,
                          GrantHistory& history) {
  attempts.cancel();
  attempts.reset_backoff();
  history.on_request();
  // Servers refuse a fast request from the previous holder unless it names its last grant.
  may_try_fast_ = may_try_fast_ && contender.setup().fast_ballots && history.last_grant_count();
  PlaceInLine& place = contender.place();
  place.forget_ticket();
  if (waiter_.probes()) {
    attempts.read(step, Read{});
    return Stay{};
  }
  if (!waiter_.waits()) {
    known_at_start_ = place.sightings();
    std::erase_if(known_at_start_, [&](const TicketSighting& seen) {
      return elapsed_for_observer(seen.since, step.now) > 2 * contender.setup().terms.claim;
    });
  }
  if (!waiter_.waits() && place.saved()) {
    step.output.save = true;
    waiter_.post(step, attempts, contender, history, place.come_back(step.now));
  }
  // A job reads first, because it may already be done. So does a client that has seen others take
  // turns, because its prepare would only disturb the first of them.
  retries_ =
      contender.setup().job.empty() && (!contender.polls_in_turn() || place.sightings().empty());
  return attempt(step, attempts, contender, history);
}

NextStep Acquiring::attempt(SessionStep& step, Attempts& attempts, const Contender& contender,
                            const GrantHistory& history) {
  if (std::exchange(retries_, false) && !must_yield(contender, step.now)) {
    return propose_grant(step.now, attempts, contender, history);
  }
  waiter_.read(step, attempts, contender);
  return Stay{};
}

void Acquiring::follow(SessionStep& step, Attempts& attempts, const Contender& contender,
                       GrantHistory& history, Epoch previous, const std::optional<Post>& ticket) {
  waiter_.post(step, attempts, contender, history, ticket);
  waiter_.follow();
  retries_ = insists_ = may_try_fast_ = false;
  // An outdated survivor may have voted for this request with a token that was already granted.
  // A recovery keeps that vote, so a new operation has to replace it.
  if (contender.setup().epoch.value / kEpochsLeftOut > previous.value / kEpochsLeftOut) {
    op_ = attempts.draw_op();
  }
}

bool Acquiring::request_last_try(Instant now, Attempts& attempts, const Contender& contender) {
  if (!waiter_.deserves_last_try(contender, now)) {
    return false;
  }
  waiter_.request_last_try();
  attempts.shorten_pause({}, now);
  return true;
}

bool Acquiring::takes_turn(const Contender& contender) const {
  return !waiter_.is_in_last_try() &&
         (waiter_.keeps_ticket(contender) || contender.place().has_ticket());
}

TicketWatch Acquiring::live_waiters(const Contender& contender, Instant now) const {
  if (contender.polls_in_turn()) {
    return {};  // Every waiter counts as silent, so none of them is handed the lock.
  }
  TicketWatch watch = waiter_.stall().watch();
  watch.add(known_at_start_);
  if (const auto number = contender.place().arrived_after();
      number && now.boot - began_.boot < contender.setup().terms.claim / 2) {
    watch.trust_above(*number);
  }
  return watch;
}

// A proposal would be declined, and its prepare would only disturb the first waiter's own proposal.
bool Acquiring::must_yield(const Contender& contender, Instant now) const {
  const LockView& view = contender.view();
  const Record& record = view.record();
  if (!waiter_.is_queued(contender) || !takes_turn(contender) || !record.is_free() ||
      !record.reservations.empty() || record.gate.state != GateState::open || view.any_lists_me()) {
    return false;
  }
  const std::vector<Ticket> waiting = without_done_jobs(contender.place().others(), record.done);
  if (waiting.empty()) {
    return false;
  }
  const Ticket& first = waiting.front();
  const auto listing = std::ranges::count_if(
      view.states(), [&](const auto& state) { return state && shows(state->tickets, first); });
  return std::cmp_greater_equal(listing, majority(view.states().size())) &&
         contender.place().is_behind(first) && !live_waiters(contender, now).is_alive(first) &&
         heirs(record, {first, contender.place().asker()}).size() == 1;
}

bool Acquiring::is_out_of_turn(Instant now, Attempts& attempts, const Contender& contender) {
  if (!contender.polls_in_turn() || !takes_turn(contender) || contender.rank() == 0 ||
      contender.is_listed()) {
    return false;
  }
  const Change change = grant_operation(now, attempts, contender, acquire_in_turn)
                            .change(contender.view().record(), {});
  return !change.next && change.declined == Declined::held;
}

// The operation grants the lock to this client, or to live waiters that are ahead of it.
Operation Acquiring::grant_operation(Instant now, Attempts& attempts, const Contender& contender,
                                     GrantChange grant) {
  const SessionSetup& setup = contender.setup();
  // If half of the lease has passed since the first value was sent, the client asks for a new
  // grant. That grant replaces the earlier one, in case it was chosen.
  if (first_sent_ && elapsed_for_holder(*first_sent_, now) > Nanoseconds(setup.terms.lease) / 2) {
    op_ = attempts.draw_op();
    first_sent_.reset();
  }
  grant = with_live_handovers(std::move(grant), live_waiters(contender, now),
                              !takes_turn(contender), insists_);
  DepartedWaiters departed = contender.place().departed(now);
  if (contender.polls_in_turn()) {
    departed.queues = true;
    grant = behind_earlier_waiters(std::move(grant), contender.place());
  }
  if (const ReservationWatch& watch = contender.view().reservations(); !watch.empty()) {
    grant = after_lapsed_reservations(std::move(grant), watch, now);
  }
  AcquireSpec spec{.claim = setup.claim,
                   .op = op_,
                   .epoch = setup.epoch,
                   .terms = setup.terms,
                   .who = setup.who,
                   .holders_max = setup.holders_max,
                   .keep_unfenced = setup.fences,
                   .job = setup.job,
                   .reservation_key = setup.reservation_key,
                   .now = contender.wall_time()};
  auto change = [spec = std::move(spec), grant = std::move(grant), departed = std::move(departed),
                 known = setup.known_token](const Record& base, const auto& queue) {
    // Servers that lack a token which this host has seen were rolled back, and could repeat it.
    return make_token(spec.epoch, base.count) < known
               ? Change::decline(Declined::set_back)
               : grant(base, spec, departed.waiting(base, queue));
  };
  return Operation{.claim = setup.claim,
                   .change = std::move(change),
                   .want_sticky = setup.sticky_promises,
                   .op = op_};
}

NextStep Acquiring::propose_grant(Instant now, Attempts& attempts, const Contender& contender,
                                  const GrantHistory& history) {
  is_evicting_ = false;
  const bool is_queued = waiter_.is_queued(contender);
  Operation operation =
      grant_operation(now, attempts, contender,
                      takes_turn(contender) ? acquire_in_turn : acquire_unless_waited_for);
  operation.joins_queue = is_queued;
  operation.insists = std::exchange(insists_, false);
  operation.intent = operation.insists ? Intent::plain : Intent::acquire;
  const State* newest = contender.view().newest();
  if (std::exchange(may_try_fast_, false) && !operation.insists &&
      (newest == nullptr || newest->open)) {
    operation.fast = Fast{.asker = contender.place().asker(), .op = operation.op};
    operation.fast->asker.number = *history.last_grant_count();
  }
  // If other waiters are ahead, the client needs a prepare to learn which of them is next.
  const bool needs_queue = is_queued && contender.rank() > 0;
  return Propose{std::move(operation), needs_queue ? PromiseUse::none : PromiseUse::own};
}

// LockView::dead_holder() requires the whole observation time. The prepare then makes the servers
// check that the holder still has the observed heartbeat, so no piggybacked promise can replace it.
std::optional<Propose> Acquiring::propose_eviction(SessionStep& step, Attempts& attempts,
                                                   const Contender& contender,
                                                   const Record& record) {
  const std::optional<EvictionBasis> basis =
      contender.view().dead_holder(record, waiter_.delay_of_rank(attempts, contender), step.now);
  if (!basis) {
    return std::nullopt;
  }
  is_evicting_ = true;
  if (!waiter_.is_queued(contender)) {
    waiter_.sweep(step, attempts, contender);  // There may be no live waiter to do this.
  }
  Operation operation = grant_operation(step.now, attempts, contender,
                                        eviction_change(*basis, record, contender.setup().servers));
  operation.intent = Intent::evict;
  operation.victim = basis->victim.token;
  operation.beat = basis->beat;
  operation.boots = basis->boots;
  return Propose{std::move(operation), PromiseUse::none};
}

NextStep Acquiring::retry(Instant now, Attempts& attempts) {
  retries_ = true;
  attempts.back_off(now);
  return Stay{};
}

NextStep Acquiring::on_reply(SessionStep& step, Attempts& attempts, Contender& contender,
                             GrantHistory& history, const ReceivedReply& reply) {
  if (reply.answer() != nullptr) {
    if (auto reason = reason_to_give_up(contender)) {
      return give_up(step, std::move(*reason));
    }
    if (waiter_.is_queued(contender) && attempts.proposer().idle()) {
      // A value that replaces the handover may still be chosen, even after its attempt has failed.
      if (auto handover = received_handover(contender, step.now);
          handover && handover->token >= proposed_token_) {
        if (waiter_.stall().suspects_dead_waiters()) {
          contender.place().distrust_queue();
        }
        return accept_handover(step, attempts, contender.place(), history, std::move(*handover));
      }
    }
  }
  waiter_.on_reply(step, attempts, contender, history, reply);
  return Stay{};
}

void Acquiring::on_notification(Instant now, Attempts& attempts, const Contender& contender) {
  if (!retries_) {
    waiter_.on_notification(now, attempts, contender);
  }
}

NextStep Acquiring::on_read(SessionStep& step, Attempts& attempts, Contender& contender,
                            GrantHistory& history) {
  if (waiter_.probes()) {
    return on_probed(step, attempts, contender, history);
  }
  if (waiter_.read_tickets(step, attempts, contender)) {
    return Stay{};
  }
  waiter_.observe(contender, step.now);
  const Record& record = contender.view().record();
  if (waiter_.is_last_try_due()) {
    if (!waiter_.begin_last_try(step, attempts, contender)) {
      return report_busy(step, attempts, contender, history, record);
    }
  } else if (waiter_.pass_dead_waiters(step, attempts, contender)) {
    return Stay{};
  }
  waiter_.sweep(step, attempts, contender);
  if (contender.is_blocked_by(record) || waiter_.is_far_back(contender) ||
      (waiter_.waits() && record.gate.state == GateState::hold)) {
    return on_busy(step, attempts, contender, history, record);
  }
  if (waiter_.wait_for_turn(step, attempts, contender, history)) {
    return Stay{};
  }
  if (must_yield(contender, step.now) || is_out_of_turn(step.now, attempts, contender)) {
    return report_busy(step, attempts, contender, history, record);
  }
  return propose_grant(step.now, attempts, contender, history);
}

// The ticket is refreshed only while the lock is busy. Otherwise, a rival that is ready to take the
// lock would see a live waiter, and hand the lock to this client, which is not.
NextStep Acquiring::on_probed(SessionStep& step, Attempts& attempts, Contender& contender,
                              GrantHistory& history) {
  if (contender.may_acquire({}, step.now) || contender.view().is_undecided()) {
    step.report(LockRead{});
    return Finish{};
  }
  PlaceInLine& place = contender.place();
  if (!place.saved() || place.has_ticket()) {
    return report_busy(step, attempts, contender, history, contender.view().record());
  }
  step.output.save = true;
  const std::optional<Post> ticket = place.come_back(step.now);
  if (place.has_ticket()) {
    history.before_posting_ticket(step);
  }
  // The process may exit right after Busy, so it waits until a majority has the ticket.
  attempts.read(step, ticket ? Request(*ticket) : Request(Read{}));
  return Stay{};
}

NextStep Acquiring::on_outage(SessionStep& step, Attempts& attempts) {
  if (waiter_.waits()) {
    waiter_.on_outage();
    attempts.wait_out_outage(step);
    return Stay{};
  }
  step.report(NoQuorum{});
  return Finish{};
}

void Acquiring::on_value_sent(SessionStep& step, GrantHistory& history, const SentValue& sent) {
  first_sent_ = first_sent_.value_or(step.now);
  for (const Holder& holder : sent.value->holders) {
    if (holder.op == op_) {
      proposed_token_ = std::max(proposed_token_, holder.token);
    }
  }
  history.before_proposing_grant(step, op_, sent.is_fast);
}

NextStep Acquiring::on_outcome(SessionStep& step, Attempts& attempts, Contender& contender,
                               GrantHistory& history, const Outcome& outcome) {
  if (const auto* chosen = std::get_if<Chosen>(&outcome)) {
    return on_chosen(step, attempts, contender, history, *chosen);
  }
  if (const auto* declined = std::get_if<DeclinedBy>(&outcome)) {
    return on_declined(step, attempts, contender, history, *declined);
  }
  if (lacks_majority(outcome)) {
    return on_outage(step, attempts);
  }
  return on_failed(step, attempts, contender, history, std::get_if<Refused>(&outcome));
}

NextStep Acquiring::on_chosen(SessionStep& step, Attempts& attempts, Contender& contender,
                              GrantHistory& history, const Chosen& chosen) {
  const SessionSetup& setup = contender.setup();
  const Holder* mine = chosen.value->find(contender.id());
  if (mine == nullptr || mine->op != op_) {  // The change granted the lock to other waiters.
    return on_busy(step, attempts, contender, history, chosen.value);
  }
  INVARIANT(first_sent_.has_value());
  // A server before version 0.5.0 also casts a fast vote for a job that has just been done.
  if (is_done(chosen.value, setup.job)) {
    return give_up(step, already_done(chosen.value, setup.job));
  }
  if (mine->token <= setup.known_token) {  // A fast ballot skips the change function's check.
    step.report(Closed{Declined::set_back, chosen.value});
    return Finish{};
  }
  history.on_granted(mine->token, chosen);
  attempts.next_ballot().keep(chosen.sticky);
  PlaceInLine& place = contender.place();
  if (waiter_.stall().suspects_dead_waiters() || place.rank(chosen.value) > 0) {
    place.distrust_queue();
  }
  // A one-shot call may exit before a removal is sent, so its next call removes the ticket.
  if (!place.saved()) {
    send_removal(step, attempts, place.drop_ticket());
  }
  if (chosen.value->holders.size() == 1) {  // No other client may have to wait for a long time.
    remove_expired_tickets(step, attempts, place);
  }
  return BeginHolding{.deadline = LeaseDeadline(*first_sent_, mine->terms.lease),
                      .lease = mine->terms.lease};
}

NextStep Acquiring::on_declined(SessionStep& step, Attempts& attempts, Contender& contender,
                                GrantHistory& history, const DeclinedBy& declined) {
  const auto& [why, record] = declined;
  if (why == Declined::held) {
    return on_busy(step, attempts, contender, history, record);
  }
  if (why == Declined::no_room) {  // Dead holders take up room even if their mode is compatible.
    if (auto eviction = propose_eviction(step, attempts, contender, record)) {
      return std::move(*eviction);
    }
  }
  const bool is_temporary = why == Declined::no_room || record.gate.state == GateState::hold;
  const bool waits = is_temporary && waiter_.waits();
  step.report(Closed{why, record, waits});
  if (waits) {
    const SessionSetup& setup = contender.setup();
    attempts.pause(std::max(setup.poll_max, contender.place().longest_pause(setup.poll_min)),
                   step.now);
    return Stay{};
  }
  if (is_temporary && contender.place().refused(step.now)) {
    step.output.save = true;
  }
  return Finish{};
}

// If `refused` is null, a value was sent, and its outcome is unknown.
NextStep Acquiring::on_failed(SessionStep& step, Attempts& attempts, Contender& contender,
                              GrantHistory& history, const Refused* refused) {
  if (refused == nullptr) {
    // A client that sees the value treats the ticket as used, so the ticket needs a new refresh.
    waiter_.post(step, attempts, contender, history, contender.place().stand_on(step.now));
  } else if (const Record& record = contender.view().record();
             contender.is_blocked_by(record) || waiter_.is_far_back(contender)) {
    // A refused eviction means that the holder is alive, or that another client is evicting it.
    return is_evicting_ ? report_busy(step, attempts, contender, history, record)
                        : on_busy(step, attempts, contender, history, record);
  }
  if (!waiter_.waits() && step.now.boot - began_.boot >= attempts.limit()) {
    step.report(NoQuorum{.answered = true});
    return Finish{};
  }
  // Some servers protect a holder that the newest value no longer lists, because a release or an
  // eviction stopped halfway. The next attempt lets the change function decide from a majority.
  insists_ = refused != nullptr && refused->held;
  // Other clients yield to the first waiter, so the lock stays idle while its ballot is too low.
  if (contender.place().has_ticket() && contender.rank() == 0) {
    retries_ = true;
    attempts.back_off_and_skip_rounds(step.now);
    return Stay{};
  }
  return retry(step.now, attempts);
}

NextStep Acquiring::on_busy(SessionStep& step, Attempts& attempts, Contender& contender,
                            GrantHistory& history, const Record& record) {
  if (waiter_.is_far_back(contender)) {  // The waiters at the head of the queue watch the holder.
    return report_busy(step, attempts, contender, history, record);
  }
  if (contender.is_blocked_by(record)) {
    if (auto eviction = propose_eviction(step, attempts, contender, record)) {
      return std::move(*eviction);
    }
  }
  // If clients have split the votes of a fast ballot, none of them may hold the lock.
  if (contender.view().is_undecided() && attempts.conflicts() < kUndecidedMax) {
    insists_ = true;
    return retry(step.now, attempts);
  }
  return report_busy(step, attempts, contender, history, record);
}

NextStep Acquiring::report_busy(SessionStep& step, Attempts& attempts, Contender& contender,
                                GrantHistory& history, const Record& record) {
  if (waiter_.is_last_try_due()) {  // This outcome belongs to an earlier attempt.
    waiter_.read(step, attempts, contender);
    return Stay{};
  }
  waiter_.observe(contender, step.now);
  attempts.reset_backoff(1);  // The round number is now known, so no retry has to be immediate.
  may_try_fast_ = false;
  const auto takeover =
      contender.view().takeover_wait(record, waiter_.delay_of_rank(attempts, contender), step.now);
  Busy busy{contender.without_lapsed_reservations(record),
            contender.is_kept_out(record) ? std::nullopt : takeover};
  drop_expired_reservations(busy.record, contender.wall_time());
  step.report(std::move(busy));
  if (!waiter_.waits()) {
    // A later call takes an unused lock once all listed tickets have expired. Removing some of them
    // now would only bring others into the list, whose lifetimes would start again.
    if (contender.is_blocked_by(record)) {
      waiter_.sweep(step, attempts, contender);
    }
    if (contender.place().refused(step.now)) {
      step.output.save = true;
    }
    return Finish{};
  }
  if (waiter_.is_queue_full(contender)) {
    return give_up(step, QueueFull{});
  }
  waiter_.wait_for_holders(step, attempts, contender, history, record, takeover);
  return Stay{};
}

}  // namespace dexlock::phases
