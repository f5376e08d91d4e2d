#include "protocol/paxos/proposer.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <utility>
#include <vector>

#include "base/invariant.hpp"
#include "protocol/paxos/choose.hpp"
#include "protocol/record/handover_boots.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/ticket_lists.hpp"

namespace dexlock {
namespace {

// With servers that could settle a doubt: a tenth of what an heir costs that is gone.
constexpr Nanoseconds kPatience = std::chrono::milliseconds(300);

const Answer* answer_of(const std::optional<Reply>& reply) {
  return reply ? std::get_if<Answer>(&*reply) : nullptr;
}

bool has_verdict(const std::optional<Reply>& reply, Verdict verdict) {
  const Answer* answer = answer_of(reply);
  return answer != nullptr && answer->verdict == verdict;
}

bool is_fast_vote(const std::optional<Reply>& reply, const Fast& fast) {
  if (!has_verdict(reply, Verdict::accepted) || answer_of(reply)->state.accepted.fast == 0) {
    return false;
  }
  const Holder* holder = record_of(answer_of(reply)->state).find(fast.asker.claim.client);
  return holder != nullptr && holder->op == fast.op;
}

// Who has left last may have its ticket still on a server that does not know of that: it has not
// heard of the grant, or not of its end.
bool has_left_since(const Record& base, const State& shown, const Ticket& ticket) {
  const Record& older = record_of(shown);
  return base.last && base.last->client == ticket.claim.client &&
         (make_token(Epoch{shown.accepted.epoch}, older.count) < base.last->token ||
          older.find(base.last->token) != nullptr);
}

// Who waits, senior first, by answers that may not be all.
struct Queues {
  std::vector<Ticket> sure;
  std::vector<Ticket> likely;
  std::vector<Ticket> possible;
};

// The ticket of `me` needs no witness.
Queues queues_of(const std::vector<State>& promises, const Record& base, const TicketLists& lists,
                 const ClientId& me) {
  std::vector<Ticket> copies;
  for (const State& promise : promises) {
    copies.insert(copies.end(), promise.tickets.begin(), promise.tickets.end());
  }
  Queues queues;
  for (const Ticket& ticket : merge_tickets(std::move(copies))) {
    const Standing standing =
        ticket.claim.client == me ? Standing::complete : lists.standing_of(ticket);
    if (standing == Standing::incomplete) {
      continue;
    }
    queues.possible.push_back(ticket);
    if (std::ranges::any_of(promises, [&](const State& promise) {
          return shows(promise.tickets, ticket) && !has_left_since(base, promise, ticket);
        })) {
      queues.likely.push_back(ticket);
    }
    if (standing == Standing::complete) {
      queues.sure.push_back(ticket);
    }
  }
  return queues;
}

}  // namespace

Proposer::Proposer(std::size_t servers, Epoch epoch, ProposerId me)
    : servers_(servers), epoch_(epoch), me_(me), replies_(servers) {
  INVARIANT(servers >= 1);
  INVARIANT(servers <= kServersMax);
}

void Proposer::follow(std::size_t servers, Epoch epoch) {
  Proposer next(servers, epoch, me_);
  next.attempt_ = attempt_;
  if (epoch == epoch_) {  // a ballot carries one value for ever, whoever is asked
    next.round_seen_ = round_seen_;
    next.round_used_ = round_used_;
  }
  *this = std::move(next);
}

// What was copied from an earlier epoch shows a ballot of that one, whose rounds are others.
void Proposer::saw(const State& state) { start_above(state.promised.round); }

// Only rounds that the acceptor itself could have promised count; a liar's jump is cut to one step.

void Proposer::start_above(std::uint64_t round) {
  round_seen_ = std::max(round_seen_, std::min(round, kRoundMax - kRoundStepMax));
}

void Proposer::skip_rounds_if_overtaken(std::uint32_t count) {
  // A rival with a higher proposer ID also wins in the same round.
  const auto is_low = [](const auto& reply) { return has_verdict(reply, Verdict::low); };
  if (round_seen_ > round_used_ || std::ranges::any_of(replies_, is_low)) {
    start_above(round_seen_ + count);
  }
}

ProposerOutput Proposer::start(Operation operation, std::optional<Sticky> sticky, Instant now) {
  INVARIANT(phase_ == Phase::idle);
  INVARIANT(operation.change != nullptr);
  operation_ = std::move(operation);
  in_doubt_ = false;
  doubts_until_ = now.boot + kPatience;
  replies_.assign(servers_, std::nullopt);
  if (sticky && operation_.intent != Intent::evict && operation_.intent != Intent::force &&
      can_use(*sticky)) {
    ballot_ = sticky->ballot;
    round_used_ = ballot_.round;
    ++attempt_;
    return propose(sticky->base, {}, now);
  }
  if (operation_.fast) {
    INVARIANT(operation_.intent == Intent::acquire);
    INVARIANT(operation_.fast->asker.proposer == me_);
    sent_ = now;
    ++attempt_;
    phase_ = Phase::fast;
    ProposerOutput output;
    send_all(output, *operation_.fast);
    return output;
  }
  return prepare();
}

ProposerOutput Proposer::prepare() {
  round_used_ = std::max(round_seen_, round_used_) + 1;
  ballot_ = Ballot{static_cast<std::uint32_t>(epoch_.value), round_used_, me_, 0};
  ++attempt_;
  phase_ = Phase::preparing;
  in_doubt_ = false;
  replies_.assign(servers_, std::nullopt);
  ProposerOutput output;
  send_all(output, Prepare{ballot_, operation_.intent, operation_.claim, operation_.victim,
                           operation_.beat, operation_.boots, false, operation_.own});
  return output;
}

ProposerOutput Proposer::on_reply(std::size_t server, AttemptId attempt, const Reply& reply,
                                  Instant now) {
  INVARIANT(server < servers_);
  if (const auto* answer = std::get_if<Answer>(&reply)) {
    saw(answer->state);
  }
  if (phase_ == Phase::idle || attempt != attempt_ || replies_[server]) {
    return {};
  }
  replies_[server] = reply;
  switch (phase_) {
    case Phase::fast:
      return on_fast_phase();
    case Phase::preparing:
      return on_promise_phase(now);
    case Phase::accepting:
      return on_accept_phase(server, reply);
    case Phase::idle:
      break;
  }
  return {};
}

std::size_t Proposer::answers() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      replies_, [](const auto& reply) { return answer_of(reply) != nullptr; }));
}

bool Proposer::waits_for_fast_quorum() const {
  return phase_ == Phase::fast && answers() >= majority(servers_);
}

// Chosen once a fast quorum has voted for one value at one ballot.
ProposerOutput Proposer::on_fast_phase() {
  std::array<const State*, kServersMax> room{};
  std::span<const State*> votes;
  std::size_t unheard = 0;
  std::size_t failed = 0;
  for (const auto& reply : replies_) {
    unheard += reply ? 0U : 1U;
    failed += reply && answer_of(reply) == nullptr ? 1U : 0U;
    if (is_fast_vote(reply, *operation_.fast)) {
      votes = std::span(room).first(votes.size() + 1);
      votes.back() = &answer_of(reply)->state;
    }
  }
  const auto equal_to = [&](const State* vote) {
    return static_cast<std::size_t>(std::ranges::count_if(votes, [&](const State* other) {
      return other->accepted == vote->accepted && other->value == vote->value;
    }));
  };
  auto most = votes.end();
  std::size_t count = 0;
  for (auto vote = votes.begin(); vote != votes.end() && count < votes.size(); ++vote) {
    if (const std::size_t equal = equal_to(*vote); equal > count) {
      most = vote;
      count = equal;
    }
  }
  if (count < fast_quorum(servers_)) {
    const bool heard = answers() >= majority(servers_) || servers_ - failed < majority(servers_);
    // The last ones may tell that of several rivals nobody has been chosen.
    const bool clear = heard && (unheard == 0 || newest_accepted().fast == 0);
    return count + unheard >= fast_quorum(servers_) || !clear ? ProposerOutput{} : settle_fast();
  }
  const Ballot& ballot = (*most)->accepted;
  Chosen chosen{.ballot = ballot, .value = (*most)->value, .sent = sent_, .sticky = std::nullopt};
  const Ballot next{ballot.epoch, ballot.round + 1, me_, 0};
  const auto promises = std::ranges::count_if(votes, [&](const State* vote) {
    return vote->accepted == ballot && vote->value == (*most)->value && vote->promised == next;
  });
  if (operation_.want_sticky && static_cast<std::size_t>(promises) >= majority(servers_)) {
    chosen.sticky = Sticky{next, chosen.value};
  }
  return finish(std::move(chosen));
}

Ballot Proposer::newest_accepted() const {
  Ballot newest = zero_ballot(epoch_);
  for (const auto& reply : replies_) {
    if (const Answer* answer = answer_of(reply)) {
      newest = std::max(newest, answer->state.accepted);
    }
  }
  return newest;
}

// If the newest value stands in the way, who asks decides whether that one has been chosen.
ProposerOutput Proposer::settle_fast() {
  INVARIANT(phase_ == Phase::fast);
  const bool in_the_way = std::ranges::any_of(replies_, [&](const auto& reply) {
    const Answer* answer = answer_of(reply);
    return answer != nullptr && ((operation_.joins_queue && answer->state.queue) ||
                                 (answer->state.accepted == newest_accepted() &&
                                  !compatible(record_of(answer->state), operation_.claim)));
  });
  return in_the_way && answers() >= majority(servers_) ? finish(refused()) : prepare();
}

// Nothing better than what has been heard can come of waiting: no majority of promises is possible,
// and no majority of answers, which would tell the rounds in use, or it has answered; or a majority
// has answered and its newest value is one the server that knows it refuses to disturb.
bool Proposer::prepare_is_hopeless() const {
  std::size_t not_promised = 0;
  std::size_t answered = 0;
  std::size_t failed = 0;
  const State* newest = nullptr;
  bool newest_refuses = false;
  for (const auto& reply : replies_) {
    if (reply && !has_verdict(reply, Verdict::promise)) {
      ++not_promised;
    }
    const Answer* answer = answer_of(reply);
    if (answer == nullptr) {
      failed += reply ? 1U : 0U;
      continue;
    }
    ++answered;
    if (newest == nullptr || answer->state.accepted >= newest->accepted) {
      newest = &answer->state;
      newest_refuses = answer->verdict == Verdict::held && newest->accepted.fast == 0;
    }
  }
  const bool heard = answered >= majority(servers_);
  const bool all_heard = heard || servers_ - failed < majority(servers_);
  return (servers_ - not_promised < majority(servers_) && all_heard) || (heard && newest_refuses);
}

ProposerOutput Proposer::on_promise_phase(Instant now) {
  std::vector<State> promises;
  for (const auto& reply : replies_) {
    if (has_verdict(reply, Verdict::promise)) {
      promises.push_back(answer_of(reply)->state);
    }
  }
  if (promises.size() >= majority(servers_)) {
    return on_promises(promises, now);
  }
  if (prepare_is_hopeless()) {
    return finish(refused());
  }
  return {};
}

ProposerOutput Proposer::on_promises(const std::vector<State>& promises, Instant now) {
  const Record base = choose(promises, servers_, operation_.op);
  TicketLists lists(servers_);
  for (const auto& reply : replies_) {
    if (const Answer* answer = answer_of(reply)) {
      lists.add(answer->state.tickets, answer->state.queue.has_value());
    }
  }
  const Queues queues = queues_of(promises, base, lists, operation_.claim.client);
  const auto depends_on_others = [&] {
    // Who would give way hears them: a newer value, or one more vote, may be less in the way.
    const bool unsure =
        newest_accepted() < operation_.shown || (operation_.insists && newest_accepted().fast != 0);
    if (!unsure && queues.sure.size() == queues.possible.size()) {
      return false;
    }
    const std::optional<Record> next = operation_.change(base, queues.possible).next;
    return (unsure && !next) || next != operation_.change(base, queues.sure).next;
  };
  const bool all_heard =
      std::ranges::all_of(replies_, [](const auto& reply) { return reply.has_value(); });
  in_doubt_ = !all_heard && doubts_until_ && depends_on_others();
  return in_doubt_ ? ProposerOutput{} : propose(base, queues.likely, now);
}

Proposer::Wait Proposer::wait() const {
  if (phase_ == Phase::idle || answers() < majority(servers_)) {
    return Wait::none;
  }
  if (phase_ == Phase::fast) {
    return Wait::brief;
  }
  // Asking again overcomes these refusals, but no others.
  const bool split = std::ranges::any_of(replies_, [](const auto& reply) {
    return has_verdict(reply, Verdict::low) || has_verdict(reply, Verdict::held);
  });
  return in_doubt_ || split ? Wait::as_long_again : Wait::none;
}

ProposerOutput Proposer::settle(Instant now) {
  if (wait() == Wait::none) {
    return {};
  }
  if (!in_doubt_) {
    return phase_ == Phase::fast ? settle_fast() : abandon();
  }
  if (now.boot < doubts_until_) {
    return prepare();
  }
  doubts_until_.reset();
  return on_promise_phase(now);
}

ProposerOutput Proposer::propose(const Record& base, const std::vector<Ticket>& queue,
                                 Instant now) {
  Change change = operation_.change(base, queue);
  if (!change.next) {
    return finish(DeclinedBy{change.declined, base});
  }
  note_handover_boots(base, *change.next, boots_);
  proposed_ = std::move(*change.next);
  next_ = std::nullopt;
  if ((operation_.want_sticky || change.heir) && ballot_.round < kRoundMax) {
    next_ = Ballot{ballot_.epoch, ballot_.round + 1, change.heir.value_or(me_), 0};
  }
  const Answer* promise = servers_ == 1 ? answer_of(replies_.front()) : nullptr;
  const auto basis = promise != nullptr ? std::optional(promise->state.accepted) : std::nullopt;
  sent_ = now;
  ++attempt_;
  phase_ = Phase::accepting;
  replies_.assign(servers_, std::nullopt);
  ProposerOutput output;
  send_all(output, Accept{ballot_, proposed_, next_, operation_.open, basis});
  return output;
}

ProposerOutput Proposer::on_accept_phase(std::size_t, const Reply&) {
  std::size_t accepted = 0;
  std::size_t refused = 0;
  std::size_t sticky = 0;
  for (const auto& reply : replies_) {
    if (has_verdict(reply, Verdict::two_values)) {
      return finish(Alarm{ballot_});
    }
    if (has_verdict(reply, Verdict::accepted)) {
      ++accepted;
      if (next_ && answer_of(reply)->state.promised == *next_) {
        ++sticky;
      }
    } else if (reply) {
      ++refused;
    }
  }
  if (accepted >= majority(servers_)) {
    Chosen chosen{.ballot = ballot_, .value = proposed_, .sent = sent_, .sticky = std::nullopt};
    if (sticky >= majority(servers_) && next_->proposer == me_) {
      chosen.sticky = Sticky{*next_, proposed_};
    }
    return finish(std::move(chosen));
  }
  if (servers_ - refused < majority(servers_)) {
    return finish(Unknown{});
  }
  return {};
}

ProposerOutput Proposer::abandon() {
  if (phase_ == Phase::idle) {
    return {};
  }
  if (phase_ == Phase::accepting || phase_ == Phase::fast) {
    return finish(Unknown{});
  }
  return finish(refused());
}

Refused Proposer::refused() const {
  return Refused{.answered = answers() >= majority(servers_),
                 .held = std::ranges::any_of(replies_, [](const auto& reply) {
                   return has_verdict(reply, Verdict::held);
                 })};
}

ProposerOutput Proposer::finish(Outcome outcome) {
  phase_ = Phase::idle;
  ProposerOutput output;
  output.done = std::move(outcome);
  return output;
}

void Proposer::send_all(ProposerOutput& output, Request request) {
  output.sends.reserve(servers_);
  for (std::size_t server = 0; server + 1 < servers_; ++server) {
    output.sends.push_back(Send{server, attempt_, request});
  }
  output.sends.push_back(Send{servers_ - 1, attempt_, std::move(request)});
}

}  // namespace dexlock
