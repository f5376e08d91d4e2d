// How a session comes by its lock: propose, find it held, watch the holder, look again, evict the
// dead.
#include <algorithm>
#include <utility>

#include "base/invariant.hpp"
#include "protocol/record/reservation.hpp"
#include "protocol/session/session.hpp"

namespace dexlock {
namespace {

constexpr Nanoseconds kShortestPoll = std::chrono::milliseconds(1);

// So often in a row a session tries to decide a fast ballot without a winner.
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

}  // namespace

SessionOutput Session::acquire(Patience patience, Instant now, bool all_up) {
  INVARIANT(std::holds_alternative<Nothing>(task_));
  INVARIANT(proposer_.idle());
  renewals_.end();
  plain_sticky_.reset();
  token_ = FencingToken{};
  conflicts_ = 0;
  pause_until_.reset();
  done_.reset();
  outcome_.reset();
  // Servers refuse a request for the client that had the lock last if it cannot name that grant.
  task_ = Acquiring{.patience = patience,
                    .since = now,
                    .op = draw_op(),
                    .tries_fast = setup_.fast_ballots && all_up && last_grant_};
  SessionOutput output;
  place_.forget_ticket();
  if (patience == Patience::once && place_.saved()) {
    output.save = true;
    post(output, place_.come_back(now));
  }
  if (setup_.job.empty()) {
    start_acquire(output, now);
  } else {
    look(output, now);  // it may be done already
  }
  return output;
}

// A proposal by which this client gets the lock, or who is before it in line. The grant counts from
// the first value of its operation that left. When much of the lease is over by then, a new
// operation asks for a new grant instead, which replaces the former if that was chosen.
Operation Session::granting(GrantChange grant, Instant now) {
  auto& acquiring = std::get<Acquiring>(task_);
  if (acquiring.sent &&
      elapsed_for_holder(*acquiring.sent, now) > Nanoseconds(setup_.terms.lease) / 2) {
    acquiring.op = draw_op();
    acquiring.sent.reset();
  }
  if (!view_.reservations().empty()) {
    grant = after_lapsed_reservations(std::move(grant), view_.reservations(), now);
  }
  AcquireSpec spec{.claim = setup_.claim,
                   .op = acquiring.op,
                   .epoch = setup_.epoch,
                   .terms = setup_.terms,
                   .who = setup_.who,
                   .holders_max = setup_.holders_max,
                   .keep_unfenced = setup_.fences,
                   .job = setup_.job,
                   .reservation_key = setup_.reservation_key,
                   .now = wall_time_};
  return Operation{
      .claim = setup_.claim,
      .change =
          [spec = std::move(spec), grant = std::move(grant), departed = place_.departed(now),
           known = setup_.known_token](const Record& base, const auto& queue) {
            return make_token(spec.epoch, base.count) < known
                       ? Change::decline(Declined::set_back)
                       : grant(base, spec, departed.waiting(base, queue));
          },
      .want_sticky = setup_.sticky_promises,
      .op = acquiring.op};
}

void Session::start_acquire(SessionOutput& output, Instant now) {
  auto& acquiring = std::get<Acquiring>(task_);
  acquiring.evicts = false;
  const bool takes_turn = in_line() || place_.has_ticket();
  Operation operation = granting(takes_turn ? acquire_in_turn : acquire_unless_waited_for, now);
  operation.joins_queue = in_line();
  operation.insists = std::exchange(acquiring.insists, false);
  operation.intent = operation.insists ? Intent::plain : Intent::acquire;
  std::optional<Sticky> sticky = std::exchange(sticky_, std::nullopt);
  if (in_line() && rank() > 0) {
    sticky.reset();  // who is next is for the servers to say
  }
  const State* newest = view_.newest();
  if (std::exchange(acquiring.tries_fast, false) && operation.intent == Intent::acquire &&
      (newest == nullptr || newest->open)) {
    operation.fast = Fast{.asker = place_.asker(), .op = operation.op};
    operation.fast->asker.number = *last_grant_;
  }
  start(output, std::move(operation), std::move(sticky), now);
}

// An eviction is never made on a sticky promise: only a fresh prepare proves that the victim is
// still silent.
void Session::start_evict(SessionOutput& output, const EvictionBasis& basis, Instant now) {
  std::get<Acquiring>(task_).evicts = true;
  sticky_.reset();
  if (!in_line()) {
    sweep_queue(output);  // nobody else may
  }
  Operation operation = granting(
      [victim = basis.victim](const Record& base, const AcquireSpec& spec, const auto& waiting) {
        return evict(base, victim, spec, waiting);
      },
      now);
  operation.intent = Intent::evict;
  operation.victim = basis.victim.token;
  operation.beat = basis.beat;
  operation.boots = basis.boots;
  start(output, std::move(operation), std::nullopt, now);
}

void Session::on_grant(SessionOutput& output, const Chosen& chosen, Instant now) {
  const auto& acquiring = std::get<Acquiring>(task_);
  const Holder* mine = chosen.value->find(setup_.claim.client);
  if (mine == nullptr || mine->op != acquiring.op) {
    on_busy(output, chosen.value, now);  // an eviction that left no room for this client yet
    return;
  }
  INVARIANT(acquiring.sent.has_value());
  // A server before version 0.5.0 also casts a fast vote for a job that has just been done.
  if (is_done(chosen.value, setup_.job)) {
    skip_done_job(output, chosen.value, now);
    return;
  }
  const Belief belief(*acquiring.sent, mine->terms.lease);
  task_ = Nothing{};
  if (mine->token <= setup_.known_token) {  // by a fast ballot: it asks nobody what was before
    output.events.emplace_back(Closed{Declined::set_back, chosen.value, false});
    return;
  }
  token_ = mine->token;
  last_grant_ =
      static_cast<std::uint32_t>(std::min<std::uint64_t>(chosen.value->count, kTicketNumberMax));
  granted_at_ = chosen.ballot;
  record_ = chosen.value;
  sticky_ = chosen.sticky;
  renewals_.begin(belief, mine->terms.lease);
  output.save = true;
  if (!place_.saved()) {  // else with the next call: this one's last words may not arrive
    post(output, place_.drop_ticket());
  }
  if (chosen.value->holders.size() == 1) {
    sweep_queue(output);  // it may be long before somebody has to wait
  }
  if (!lapse(output, now)) {
    output.events.emplace_back(Granted{token_});
  }
}

void Session::on_grant_failed(SessionOutput& output, const Refused* refused, Instant now) {
  auto& acquiring = std::get<Acquiring>(task_);
  const bool once = acquiring.patience == Patience::once;
  if (refused == nullptr) {
    post(output, place_.stand_on(now));
  }
  if (refused != nullptr && !refused->answered) {
    output.events.emplace_back(NoQuorum{});
    if (once) {
      task_ = Nothing{};
    } else {
      pause(setup_.poll_max, now);
    }
    return;
  }
  if (refused != nullptr && (is_blocked_by(view_.record()) || is_far_back())) {
    if (acquiring.evicts) {
      report_busy(output, view_.record(), now);  // it lives, or somebody else is evicting it
    } else {
      on_busy(output, view_.record(), now);
    }
    return;
  }
  if (once && now.boot - acquiring.since.boot >= setup_.attempt_limit) {
    output.events.emplace_back(NoQuorum{.answered = true});
    task_ = Nothing{};
    return;
  }
  // Servers refuse for the sake of a holder that a newer value, known here, does not list: a
  // release or eviction stopped half way. The change function decides on what a majority knows.
  acquiring.insists = refused != nullptr && refused->held;
  back_off(now);
}

void Session::on_grant_declined(SessionOutput& output, const DeclinedBy& declined, Instant now) {
  const auto& [why, record] = declined;
  if (why == Declined::held) {
    on_busy(output, record, now);
    return;
  }
  if (why == Declined::no_room) {
    // Those who are in nobody's way while they live must go as well once they are dead.
    if (const auto basis = view_.dead_holder(record, delay_of_rank(), now)) {
      start_evict(output, *basis, now);
      return;
    }
  }
  const bool may_open = why == Declined::no_room || record.gate.state == GateState::hold;
  const bool waits = may_open && std::get<Acquiring>(task_).patience == Patience::wait;
  output.events.emplace_back(Closed{why, record, waits});
  if (waits) {
    pause(std::max(setup_.poll_max, place_.longest_pause(setup_.poll_min)), now);
  } else {
    task_ = Nothing{};
    output.save = (may_open && place_.refused(now)) || output.save;
  }
}

void Session::on_busy(SessionOutput& output, const Record& record, Instant now) {
  if (is_far_back()) {  // The waiters at the head of the queue deal with the holder.
    report_busy(output, record, now);
    return;
  }
  if (is_blocked_by(record)) {
    if (const auto basis = view_.dead_holder(record, delay_of_rank(), now)) {
      start_evict(output, *basis, now);
      return;
    }
  }
  // Of rivals on a fast ballot nobody may have been chosen.
  if (view_.is_undecided() && conflicts_ < kUndecidedMax) {
    std::get<Acquiring>(task_).insists = true;
    back_off(now);
    return;
  }
  report_busy(output, record, now);
}

void Session::report_busy(SessionOutput& output, const Record& record, Instant now) {
  conflicts_ = 1;
  std::get<Acquiring>(task_).tries_fast = false;
  const auto takeover = view_.takeover_wait(record, delay_of_rank(), now);
  Busy busy{without_lapsed(record), is_kept_out(record) ? std::nullopt : takeover};
  drop_expired_reservations(busy.record, wall_time_);
  output.events.emplace_back(std::move(busy));
  auto& acquiring = std::get<Acquiring>(task_);
  if (acquiring.patience == Patience::once) {
    task_ = Nothing{};
    sweep_queue(output);
    output.save = place_.refused(now) || output.save;
    return;
  }
  acquiring.free_since.reset();
  const bool seems_over_limit = in_line() && setup_.waiting_max && rank() >= *setup_.waiting_max;
  if (seems_over_limit && !place_.lacks_position()) {
    give_up(output, Crowded{}, now);
    return;
  }
  // Of several that come at one moment each counts the others once their tickets stand.
  const bool counts_again = seems_over_limit || (setup_.waiting_max && !place_.has_ticket());
  if (in_line()) {
    // The reply to a post has the ticket's position.
    const auto refresh = place_.keep_ticket(now);
    post(output, refresh || !seems_over_limit ? refresh : place_.repeat());
  }
  acquiring.sleeps = is_far_back();
  Nanoseconds wait = time_to_next_look(record);
  // A client that only waits for the end of a freeze does not evict anybody.
  const bool only_frozen = record.gate.state == GateState::hold && !is_blocked_by(record);
  if (takeover && !acquiring.sleeps && !only_frozen) {
    wait = std::min(wait, *takeover);
  }
  if (counts_again) {
    wait = std::min(wait, 4 * round_trip_);
  }
  wait = std::max(wait, kShortestPoll);
  const auto jitter = random_.below(static_cast<std::uint64_t>(wait.count()) / 4 + 1);
  pause(wait + Nanoseconds(jitter), now);
}

void Session::look(SessionOutput& output, Instant now) {
  INVARIANT(!look_);
  look_.emplace(side_attempt_++, setup_.servers);
  attempt_started_ = now.boot;
  send_all(output, look_->attempt, Read{.long_queue = std::holds_alternative<Viewing>(task_)});
}

// Nobody is in the way any more: looks as soon as it is this one's turn, not when it next would
// have. One that is handed the lock leaves the other servers time to tell so, too: then it has it.
void Session::hasten(Instant now) {
  const auto* acquiring = std::get_if<Acquiring>(&task_);
  if (acquiring == nullptr || acquiring->retries || acquiring->sleeps || !pause_until_ ||
      is_blocked_by(view_.record())) {
    return;
  }
  const bool handed = view_.record().find(setup_.claim.client) != nullptr;
  const Nanoseconds left =
      handed ? 4 * std::max(round_trip_, kShortestPoll) : std::max(turn(now), Nanoseconds(0));
  look_within(left, now);
}

void Session::on_look_reply(SessionOutput& output, std::size_t server, bool answered, Instant now) {
  (answered ? look_->answered : look_->failed)[server] = true;
  if (!look_->has_majority()) {
    if (look_->is_hopeless()) {
      on_look_failed(output, now);
    }
    return;
  }
  look_.reset();
  attempt_started_.reset();
  if (std::holds_alternative<Releasing>(task_)) {
    on_ticket_withdrawn(output, now);
    return;
  }
  if (!std::holds_alternative<Acquiring>(task_)) {
    task_ = Nothing{};
    output.events.emplace_back(Viewed{});
    return;
  }
  sweep_queue(output);
  const Record& record = view_.record();
  const bool waits = std::get<Acquiring>(task_).patience == Patience::wait;
  if (is_blocked_by(record) || is_far_back() || (waits && record.gate.state == GateState::hold)) {
    on_busy(output, record, now);
    return;
  }
  if (const Nanoseconds left = turn(now); left.count() > 0) {
    if (in_line()) {
      post(output, place_.keep_ticket(now));
    }
    pause(std::min(left, place_.longest_pause(setup_.poll_max)), now);
    return;
  }
  start_acquire(output, now);
}

void Session::on_look_failed(SessionOutput& output, Instant now) {
  look_.reset();
  attempt_started_.reset();
  output.events.emplace_back(NoQuorum{});
  const auto* acquiring = std::get_if<Acquiring>(&task_);
  if (acquiring != nullptr && acquiring->patience == Patience::once) {
    task_ = Nothing{};
  } else {
    pause(setup_.poll_max, now);
  }
}

bool Session::may_be_had(Instant now) const {
  const Record& record = view_.record();
  return view_.newest() != nullptr && !is_kept_out(record) &&
         (!is_blocked_by(record) || view_.dead_holder(record, delay_of_rank(), now));
}

bool Session::is_blocked_by(const Record& record) const {
  return !compatible(record, setup_.claim) ||
         (!record.reservations.empty() && is_reserved_against(without_lapsed(record), setup_.claim,
                                                              setup_.reservation_key, wall_time_));
}

bool Session::is_kept_out(const Record& record) const {
  return dexlock::is_kept_out(without_lapsed({.reservations = record.reservations}), setup_.claim,
                              setup_.reservation_key, wall_time_);
}

Record Session::without_lapsed(Record record) const {
  const ReservationWatch& watch = view_.reservations();
  return watch.without_lapsed(std::move(record), setup_.reservation_key, wall_time_,
                              watch.last_sight());
}

std::vector<TicketSighting> Session::tickets_seen() const {
  std::vector<TicketSighting> seen = place_.sightings();
  view_.reservations().append_sightings(seen);
  return seen;
}

void Session::recall(const TicketSighting& sighting) {
  if (!view_.recall(sighting)) {
    place_.recall(sighting);
  }
}

bool Session::has_reservation() const {
  return !setup_.reservation_key.empty() &&
         find_reservation(view_.record(), setup_.reservation_key, wall_time_) != nullptr;
}

}  // namespace dexlock
