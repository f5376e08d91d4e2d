#include "protocol/session/session.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/invariant.hpp"
#include "protocol/paxos/group.hpp"

namespace dexlock {
namespace {

// The servers' answers to a fast ballot are waited for longer than a majority's: a part of the time
// that took, or as long again while that is short. Giving up too early costs two more round trips,
// and two more flushes on each server.
constexpr std::int64_t kFastSpread = 6;
constexpr Nanoseconds kShortestSpread = std::chrono::milliseconds(5);
constexpr Nanoseconds kShortSpread = std::chrono::milliseconds(10);
// On busy servers, a vote is often late, and a classic ballot would add to their load.
constexpr std::int64_t kJittersAwaited = 8;
constexpr Nanoseconds kLongestJitterWait = std::chrono::milliseconds(100);

// For the last answers, when the attempt has taken `so_far`.
Nanoseconds time_to_wait(Proposer::Wait wait, Nanoseconds so_far, Nanoseconds jitter) {
  return wait == Proposer::Wait::brief
             ? std::max({so_far / kFastSpread, std::clamp(so_far, kShortestSpread, kShortSpread),
                         std::min(kJittersAwaited * jitter, kLongestJitterWait)})
             : std::max(so_far, kShortSpread);
}

// Attempts from here on are not the proposer's but heartbeats, looks and repairs.
constexpr AttemptId kFirstSideAttempt = 0x40000000;
constexpr AttemptId kNoAttempt = UINT32_MAX;

constexpr Nanoseconds kLongestBackOff = std::chrono::seconds(1);
constexpr Nanoseconds kShortestRoundTrip = std::chrono::milliseconds(1);
constexpr Nanoseconds kLongestRoundTrip = std::chrono::milliseconds(100);
constexpr std::uint32_t kBackOffDoublings = 8;

}  // namespace

Session::Session(SessionSetup setup)
    : setup_(std::move(setup)),
      random_(setup_.seed),
      proposer_(setup_.servers, setup_.epoch, setup_.proposer),
      side_attempt_(kFirstSideAttempt),
      view_(setup_.servers, setup_.epoch, setup_.claim.client, setup_.drift_ppm),
      place_(setup_),
      granted_at_(zero_ballot(setup_.epoch)),
      renewals_(setup_.servers) {
  INVARIANT(is_id_text(setup_.claim.client.text));
  INVARIANT(setup_.terms.lease.count() > 0);
}

void Session::resume(const Saved& saved) {
  INVARIANT(saved.client == setup_.claim.client);
  INVARIANT(saved.group == setup_.group);
  INVARIANT(std::holds_alternative<Nothing>(task_));
  if (saved.granted_at > zero_ballot(setup_.epoch)) {
    last_grant_.reset();
  }
  renewals_.start_above(saved.beat);
  if (saved.maybe_listed || saved.token.value != 0) {
    listed_ = saved.maybe_listed ? Listed::for_good : Listed::until_released;
  }
  place_.resume(saved.place);
  const bool same_epoch = saved.granted_at.epoch == setup_.epoch.value;
  if (same_epoch) {
    proposer_.start_above(saved.granted_at.round);
  }
  if (saved.token.value != 0 && saved.record) {
    token_ = saved.token;
    granted_at_ = saved.granted_at;
    record_ = saved.record;
    renewals_.begin(Belief(saved.start, saved.lease), saved.lease);
    plain_sticky_ = same_epoch ? saved.sticky : std::nullopt;
  }
}

Saved Session::saved() const {
  Saved saved{.client = setup_.claim.client, .group = setup_.group, .granted_at = granted_at_};
  saved.beat = renewals_.number();
  saved.maybe_listed = listed_ != Listed::no;
  const auto* releasing = std::get_if<Releasing>(&task_);
  saved.place = releasing != nullptr ? releasing->place : place_.saved();
  if (belief()) {
    saved.token = token_;
    saved.record = record_;
    saved.start = belief()->start();
    saved.lease = belief()->lease();
    // Where the promise may serve a hand-over, no copy of it may serve anything.
    // Elsewhere it is for one value only, a function of its base.
    const auto& sticky = sticky_ ? sticky_ : plain_sticky_;
    if (!setup_.queues && setup_.saves_promise && sticky &&
        has_plain_release(sticky->base, token_)) {
      saved.sticky = sticky;
    }
  }
  return saved;
}

SessionOutput Session::on_reply(std::size_t server, AttemptId attempt, const Reply& reply,
                                Instant now) {
  SessionOutput output;
  const auto* answer = std::get_if<Answer>(&reply);
  if (server >= setup_.servers || (answer != nullptr && !is_of_this_epoch(answer->state))) {
    return output;  // a former member's
  }
  if (answer != nullptr) {
    undisturbed_ = {};
    place_.saw(server, answer->state, view_, now);
    view_.saw(server, answer->state, now);
    proposer_.saw(answer->state);
    proposer_.saw_boot(server, answer->state.boot);
    if (ReleaseEvidence* evidence = release_evidence()) {
      evidence->on_reply(server, attempt, *answer);
    }
    if (is_leaving_queue() && attempt != kNoAttempt) {
      std::get<Releasing>(task_).removal->on_answer(server, attempt, answer->state);
    }
  } else if (setup_.servers == 1) {
    may_write_late_ = true;
  }
  if (lapse(output, now) || (answer != nullptr && (heed(output, now) || inherit(output, now)))) {
    return output;
  }
  check_sleep(output, server, attempt, answer != nullptr, now);
  if (attempt < kFirstSideAttempt) {
    take(output, proposer_.on_reply(server, attempt, reply, now), now);
  } else if (look_ && attempt == look_->attempt) {
    on_look_reply(output, server, answer != nullptr, now);
  } else if (auto* beat = renewals_.find(attempt)) {
    on_beat_reply(output, *beat, server, reply, now);
  } else if (answer != nullptr && answer->verdict == Verdict::two_values && belief()) {
    alarm(output, granted_at_);
  } else if (answer != nullptr) {
    on_repaired(output, server, *answer);
  }
  return output;
}

SessionOutput Session::follow(std::size_t servers, Epoch epoch, Instant now) {
  INVARIANT(epoch >= setup_.epoch);
  const bool may_be_recovered = epoch.value / kEpochsLeftOut > setup_.epoch.value / kEpochsLeftOut;
  setup_.servers = servers;
  setup_.epoch = epoch;
  proposer_.follow(servers, epoch);
  view_ = view_.for_members(servers, epoch);
  renewals_.follow(servers);
  undisturbed_ = {};
  look_.reset();
  attempt_started_.reset();
  last_heard_by_.reset();
  pause_until_.reset();
  sticky_.reset();
  plain_sticky_.reset();
  SessionOutput output{.save = true};
  post(output, place_.follow(servers, now));
  if (is_leaving_queue()) {
    auto& removal = std::get<Releasing>(task_).removal;
    removal = TicketRemoval(removal->post(), side_attempt_, servers);
  }
  if (auto* acquiring = std::get_if<Acquiring>(&task_)) {
    acquiring->retries = acquiring->insists = acquiring->tries_fast = false;  // it looks first
    acquiring->free_since.reset();
    acquiring->sleeps = false;
    // An outdated survivor may have voted for this request with a token that was already granted.
    // A recovery keeps that vote, so a new operation has to replace it.
    if (may_be_recovered) {
      acquiring->op = draw_op();
    }
  }
  renew(output, now);
  if (!std::holds_alternative<Nothing>(task_) || (belief() && storing_)) {
    next_step(output, now);
  }
  return output;
}

SessionOutput Session::on_news(std::size_t server, const Answer& news, Instant now) {
  SessionOutput output = on_reply(server, kNoAttempt, news, now);
  hasten(now);
  return output;
}

SessionOutput Session::on_wake(Instant now) {
  SessionOutput output;
  if (lapse(output, now)) {
    return output;
  }
  const bool late = attempt_started_ && now.boot - *attempt_started_ >= setup_.attempt_limit;
  if (late && look_) {
    on_look_failed(output, now);
  } else if (late) {
    take(output, proposer_.abandon(), now);
  } else if (last_heard_by_ && now.boot >= *last_heard_by_) {
    last_heard_by_.reset();
    take(output, proposer_.settle(now), now);
  }
  if (pause_until_ && now.boot >= *pause_until_) {
    pause_until_.reset();
    next_step(output, now);
  }
  return output;
}

std::optional<Nanoseconds> Session::wake_at() const {
  std::optional<Nanoseconds> at;
  const auto consider = [&](std::optional<Nanoseconds> moment, Nanoseconds later = {}) {
    if (moment && (!at || *moment + later < *at)) {
      at = *moment + later;
    }
  };
  consider(attempt_started_, setup_.attempt_limit);
  consider(last_heard_by_);
  consider(pause_until_);
  if (belief()) {
    consider(belief()->start().boot, belief()->lease());
  }
  return at;
}

// Passes on what the proposer produced.
void Session::take(SessionOutput& output, ProposerOutput produced, Instant now) {
  if (!produced.sends.empty()) {
    const Send& first = produced.sends.front();
    before_sending(output, first.request, now);
    const auto* accept = std::get_if<Accept>(&first.request);
    if (ReleaseEvidence* evidence = release_evidence(); evidence != nullptr && accept != nullptr) {
      evidence->on_proposed(first.attempt, accept->value, setup_.servers);
    }
  }
  if (output.sends.empty()) {
    output.sends = std::move(produced.sends);
  } else {
    std::ranges::move(produced.sends, std::back_inserter(output.sends));
  }
  const Proposer::Wait wait = proposer_.wait();
  if (wait == Proposer::Wait::none) {
    last_heard_by_.reset();
  } else if (!last_heard_by_) {
    INVARIANT(attempt_started_.has_value());
    last_heard_by_ = now.boot + time_to_wait(wait, now.boot - *attempt_started_, reply_jitter_);
  }
  if (produced.done) {
    on_done(output, *produced.done, now);
  }
}

// Before a value that may grant the lock leaves, it must be on record that this client may be
// listed from now on; and before one that hands the lock over, the belief has ended.
void Session::before_sending(SessionOutput& output, const Request& request, Instant now) {
  const bool fast = std::holds_alternative<Fast>(request);
  const auto* accept = std::get_if<Accept>(&request);
  if (!fast && accept == nullptr) {
    return;
  }
  if (auto* acquiring = std::get_if<Acquiring>(&task_)) {
    listed_ = std::max(listed_, fast ? Listed::for_good : Listed::until_released);
    output.save = true;
    acquiring->sent = acquiring->sent.value_or(now);
    proposed_grant_ = acquiring->op;
    has_sent_fast_ = has_sent_fast_ || fast;
  } else if (const auto* handing_over = std::get_if<HandingOver>(&task_)) {
    task_ = Releasing{handing_over->op};  // whatever becomes of it
    renewals_.end();
    output.save = true;
  } else if (auto* amending = std::get_if<Amending>(&task_)) {
    amending->sent = amending->sent || accept->value->op == amending->op;
  }
}

void Session::start(SessionOutput& output, Operation operation, std::optional<Sticky> sticky,
                    Instant now) {
  INVARIANT(proposer_.idle());
  INVARIANT(!look_);
  attempt_started_ = now.boot;
  if (const State* newest = view_.newest()) {
    operation.shown = newest->accepted;
  }
  take(output, proposer_.start(std::move(operation), std::move(sticky), now), now);
}

void Session::on_done(SessionOutput& output, const Outcome& outcome, Instant now) {
  if (attempt_started_) {
    round_trip_ =
        std::clamp((now.boot - *attempt_started_) / 2, kShortestRoundTrip, kLongestRoundTrip);
  }
  attempt_started_.reset();
  if (const auto* alarm = std::get_if<Alarm>(&outcome)) {
    this->alarm(output, alarm->ballot);
  } else if (const auto* chosen = std::get_if<Chosen>(&outcome)) {
    on_chosen(output, *chosen, now);
  } else if (const auto* declined = std::get_if<DeclinedBy>(&outcome)) {
    on_declined(output, *declined, now);
  } else {
    on_failed(output, std::get_if<Refused>(&outcome), now);
  }
}

void Session::on_chosen(SessionOutput& output, const Chosen& chosen, Instant now) {
  if (std::holds_alternative<Acquiring>(task_)) {
    on_grant(output, chosen, now);
  } else if (std::holds_alternative<Releasing>(task_)) {
    ReleaseEvidence* const evidence = release_evidence();
    if (const auto wait = evidence != nullptr ? evidence->next_pause(chosen.value) : std::nullopt) {
      pause(*wait, now);
    } else if (is_leaving_queue() &&
               !std::get<Releasing>(task_).removal->is_final_at(chosen.ballot)) {
      back_off(now);
    } else {
      on_released(output, chosen);
    }
  } else if (const auto* amending = std::get_if<Amending>(&task_)) {
    newer_ = chosen.value->newer ? chosen.value->newer->op : OpId{};
    output.events.emplace_back(Amended{chosen.value, amending->sent, chosen.ballot});
    task_ = Nothing{};
  } else {
    on_confirmed(output, chosen, now);
  }
}

void Session::on_declined(SessionOutput& output, const DeclinedBy& declined, Instant now) {
  const auto& [why, record] = declined;
  if (std::holds_alternative<Acquiring>(task_)) {
    on_grant_declined(output, declined, now);
  } else if (std::holds_alternative<Releasing>(task_) && why != Declined::too_new) {
    back_off(now);
  } else if (std::holds_alternative<Releasing>(task_)) {
    task_ = Nothing{};
    output.events.emplace_back(Closed{why, record, false});
  } else if (std::holds_alternative<Amending>(task_)) {
    task_ = Nothing{};
    output.events.emplace_back(NotAmended{why, record});
  } else if (why == Declined::not_held) {
    lose(output, "the lock was taken away");
  } else if (std::holds_alternative<HandingOver>(task_)) {
    task_ = Nothing{};
    output.events.emplace_back(NotHandedOver{why, record});
    if (storing_) {  // asked for meanwhile
      start_confirm(output, now);
    }
  } else {
    storing_.reset();
    output.events.emplace_back(NotStored{});
    start_confirm(output, now);
  }
}

// `refused`: nothing was proposed; null: a value left, and may be chosen or not.
void Session::on_failed(SessionOutput& output, const Refused* refused, Instant now) {
  const bool tells =
      std::holds_alternative<HandingOver>(task_) || std::holds_alternative<Amending>(task_);
  if (std::holds_alternative<Acquiring>(task_)) {
    on_grant_failed(output, refused, now);
  } else if (tells && refused != nullptr && !refused->answered) {
    output.events.emplace_back(NoQuorum{});
    pause(setup_.poll_max, now);
  } else {
    back_off(now);
  }
}

void Session::alarm(SessionOutput& output, const Ballot& ballot) {
  task_ = Nothing{};
  if (belief()) {
    lose(output, "conflicting updates to the lock were detected");
  }
  output.events.emplace_back(AlarmRaised{ballot});
}

void Session::next_step(SessionOutput& output, Instant now) {
  if (!proposer_.idle() || look_) {
    return;
  }
  auto* acquiring = std::get_if<Acquiring>(&task_);
  if (acquiring != nullptr && std::exchange(acquiring->retries, false)) {
    start_acquire(output, now);
  } else if (acquiring != nullptr || std::holds_alternative<Viewing>(task_)) {
    look(output, now);
  } else if (std::holds_alternative<Releasing>(task_)) {
    continue_release(output, now);
  } else if (std::holds_alternative<Amending>(task_)) {
    start_amend(output, now);
  } else if (std::holds_alternative<HandingOver>(task_)) {
    start_hand_over(output, now);
  } else if (belief()) {
    start_confirm(output, now);
  }
}

// At once the first time, which is mostly just a round number not known yet; then uniform between
// nothing and a doubling multiple of the round trip, so that rivals fall apart.
void Session::back_off(Instant now) {
  if (auto* acquiring = std::get_if<Acquiring>(&task_)) {
    acquiring->retries = true;
  }
  if (conflicts_++ == 0) {
    pause(Nanoseconds(0), now);
    return;
  }
  const std::uint32_t round_trips = std::uint32_t{2} << std::min(conflicts_, kBackOffDoublings);
  // A busy client uses more rounds during the pause, and an amendment has no queue to wait in.
  if (std::holds_alternative<Amending>(task_)) {
    proposer_.skip_rounds_if_overtaken(round_trips);
  }
  const Nanoseconds widest =
      std::min(kLongestBackOff, std::max(round_trip_, kShortestRoundTrip) * round_trips);
  pause(Nanoseconds(random_.below(static_cast<std::uint64_t>(widest.count()) + 1)), now);
}

void Session::send_all(SessionOutput& output, AttemptId attempt, const Request& request) const {
  output.sends.reserve(setup_.servers);
  for (std::size_t server = 0; server < setup_.servers; ++server) {
    output.sends.push_back(Send{server, attempt, request});
  }
}

OpId Session::draw_op() {
  constexpr std::string_view kLetters = "0123456789abcdefghijklmnopqrstuv";
  std::string text;
  for (std::uint64_t bits = random_.next(), i = 0; i < 12; ++i, bits >>= 5U) {
    text += kLetters[bits & 31U];
  }
  return OpId{text};
}

}  // namespace dexlock
