#include "client/backends/etcd/rules/etcd_acceptor.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

// So many lost races in a row mean that something else is wrong. After the first few it waits.
constexpr std::uint32_t kEtcdLostMax = 100;
constexpr std::uint32_t kEtcdLostAtOnce = 3;

// Of a ticket's time to live; a client that is late renews it all the same.
constexpr std::int64_t kTicketLeases = 3;

// A sleeping waiter is not notified when the waiters ahead of it give up, so its ticket must last
// until its next poll, even at the head.
constexpr std::chrono::seconds kSleeperLifetime{30};

std::int64_t lease_seconds_of(const Post& post, bool is_sleeper) {
  const auto ttl = std::chrono::ceil<std::chrono::seconds>(post.ticket.ttl).count();
  // Nobody removes the tickets of dead sleepers before they reach the head, so this lease is short.
  return is_sleeper ? std::max(ttl, kSleeperLifetime.count())
                    : std::max<std::int64_t>(1, ttl) * kTicketLeases;
}

Post as_stored(Post post, bool is_sleeper) {
  if (is_sleeper) {
    post.ticket.ttl = std::max<std::chrono::milliseconds>(post.ticket.ttl, kSleeperLifetime);
  }
  return post;
}

bool writes_record(const Request& request) {
  return std::holds_alternative<Accept>(request) || std::holds_alternative<Fast>(request);
}

bool looks_first(const Request& request) {
  return std::holds_alternative<Read>(request) || std::holds_alternative<Prepare>(request);
}

// To one that waits no more, which would keep the others waiting for as long as a claim takes.
bool hands_to_nobody(const EtcdSight& seen, const Record& next) {
  const Record& before = seen.durable.value;
  return std::ranges::any_of(next.holders, [&](const Holder& holder) {
    return holder.ticket && before.find(holder.token) == nullptr &&
           !seen.ticket_revisions.contains(holder.client.text);
  });
}

// A grant to more than kEtcdUsedUpMax waiters does not check that their tickets still exist, and
// its promise is not stored. A waiter that shares the lock has therefore left only once the record
// has changed. The reply to its removal shows an unused promise, which makes it wait for a write.
bool may_be_granted_unchecked(const Request& request, const EtcdSight& seen) {
  const auto* post = std::get_if<Post>(&request);
  const Value& record = seen.durable.value;
  return post != nullptr && post->remove && post->ticket.claim.mode != Mode::exclusive && record &&
         record->find(post->ticket.claim.client) == nullptr;
}

// For good: what the only acceptor accepts is chosen, so no token comes back.
bool has_gone(const EtcdSight& seen, const Heartbeat& heartbeat) {
  const auto& record = seen.durable.value;
  return seen.durable.accepted >= heartbeat.granted &&
         (!record || record->find(heartbeat.token) == nullptr);
}

}  // namespace

std::optional<ClientId> client_in_order(const Request& request) {
  if (const auto* post = std::get_if<Post>(&request)) {
    return post->ticket.claim.client;
  }
  const auto* accept = std::get_if<Accept>(&request);
  return accept != nullptr && accept->value->last ? std::optional(accept->value->last->client)
                                                  : std::nullopt;
}

EtcdAcceptor::EtcdAcceptor(EtcdPlace place, std::shared_ptr<EtcdMemory> memory, Request request)
    : place_(std::move(place)),
      memory_(std::move(memory)),
      request_(std::move(request)),
      promised_at_start_(fast_proposers_promise()),
      asked_after_(memory_->calls) {}

EtcdAcceptor::Output EtcdAcceptor::counted(Output output) {
  if (output.txn) {
    call_ = ++memory_->calls;
  }
  return output;
}

void EtcdAcceptor::remember(const EtcdSight& seen) {
  if (!memory_->known || memory_->known->revision <= seen.revision) {
    memory_->known = seen;
    memory_->known_by = place_.told_from == 0 ? call_ : 0;  // others may know more than one member
  }
}

EtcdAcceptor::Output EtcdAcceptor::start() {
  Output output = counted(begin());
  output.can_share =
      output.txn && output.txn->reads() && place_.told_from == 0 && memory_->known &&
      memory_->known->has_long_queue() &&
      (std::holds_alternative<Read>(request_) || std::holds_alternative<Post>(request_));
  shared_call_ = output.can_share ? call_ : 0;
  return output;
}

EtcdAcceptor::Output EtcdAcceptor::begin() {
  if (!memory_->known) {
    return look();
  }
  const auto* post = std::get_if<Post>(&request_);
  if (post != nullptr && post->remove && !memory_->posts_unsure &&
      !removes_unseen(*memory_->known) && memory_->known->tickets_revision >= memory_->posted_at &&
      !memory_->known->ticket_revisions.contains(post->ticket.claim.client.text)) {
    return answer(Verdict::state, *memory_->known);  // used up by the grant
  }
  const bool fresh = memory_->known_by > asked_after_;
  if (!fresh && std::holds_alternative<Read>(request_) && memory_->shared_by > asked_after_) {
    return evaluate(*memory_->shared, true);
  }
  return looks_first(request_) && !fresh ? look() : evaluate(*memory_->known, fresh);
}

// `fresh`: it was read within this request, by whatever call.
EtcdAcceptor::Output EtcdAcceptor::evaluate(const EtcdSight& seen, bool fresh) {
  verdict_.reset();
  next_.reset();
  changes_ = false;
  if (seen.record_revision == 0 && !std::holds_alternative<Post>(request_)) {
    Output output = without_record(seen, fresh);
    changes_ = output.txn && !output.txn->reads();
    return output;
  }
  if (const auto* heartbeat = std::get_if<Heartbeat>(&request_);
      heartbeat != nullptr && has_gone(seen, *heartbeat)) {
    return answer(Verdict::gone, seen);
  }
  const bool writes = writes_record(request_) || std::holds_alternative<Heartbeat>(request_);
  if (writes && !seen.has_all_slots()) {
    return look();
  }
  if (const auto* accept = std::get_if<Accept>(&request_);
      accept != nullptr && hands_to_nobody(seen, accept->value)) {
    return settle(Verdict::low, seen, fresh);
  }
  Durable durable = seen.durable;
  SoftState soft = seen.soft;
  if (const auto* post = std::get_if<Post>(&request_);
      post != nullptr && std::ssize(soft.tickets) < kEtcdTicketsMax) {
    // Each ticket has its own key, so the others do not count toward the limit of a table.
    std::erase_if(soft.tickets, [&](const Ticket& other) {
      return other.claim.client != post->ticket.claim.client;
    });
  }
  const Step step = memory_->acceptor.apply(durable, soft, seen.boot(), request_,
                                            {.revision = seen.record_revision});
  if (step.verdict == Verdict::promise) {
    EtcdSight promised = seen;
    promised.durable = std::move(durable);
    return answer(step.verdict, promised);
  }
  // The client has prepared a ballot since, maybe to give back what a fast ballot would grant.
  if (step.durable_changed && fast_proposers_promise() > promised_at_start_) {
    return settle(Verdict::low, seen, fresh);
  }
  if (!step.durable_changed && !step.soft_changed && !removes_unseen(seen)) {
    const auto* heartbeat = std::get_if<Heartbeat>(&request_);
    const bool passed = step.verdict == Verdict::behind &&
                        heartbeat->token <= make_token(place_.where.epoch, seen.count());
    return settle(passed ? Verdict::gone : step.verdict, seen, fresh);
  }
  if (or_else_) {
    return Output{.reply = *or_else_};
  }
  verdict_ = step.verdict;
  changes_ = true;
  Output output;
  if (const auto* post = std::get_if<Post>(&request_)) {
    const bool is_sleeper = seen.is_sleeper(*post);
    // Only this reply gives a sleeper its position among the programs that arrived with it.
    const bool arrives = is_sleeper && memory_->posted_at == 0 &&
                         !seen.ticket_revisions.contains(post->ticket.claim.client.text);
    output.txn = posting_txn(place_, seen, as_stored(*post, is_sleeper), lost_ > 0 || arrives);
    if (output.txn->ranges.empty()) {
      next_ = seen;
    }
    if (!post->remove) {
      output.lease_seconds = lease_seconds_of(*post, is_sleeper);
    }
  } else if (const auto* heartbeat = std::get_if<Heartbeat>(&request_)) {
    output.txn = beating_txn(place_, seen, *heartbeat);
  } else {
    output.txn = writing(seen, durable);
  }
  output.crowded = lost_ >= kEtcdLostAtOnce;
  return output;
}

// Returns nothing unless the request is a Fast.
std::optional<Ballot> EtcdAcceptor::fast_proposers_promise() const {
  const auto* fast = std::get_if<Fast>(&request_);
  return fast != nullptr ? memory_->acceptor.highest_promise_to(fast->asker.proposer)
                         : std::nullopt;
}

// So many wait that this ticket may be there all the same.
bool EtcdAcceptor::removes_unseen(const EtcdSight& seen) const {
  const auto* post = std::get_if<Post>(&request_);
  return post != nullptr && post->remove && seen.may_hide(post->ticket.claim.client);
}

// A verdict that changes nothing.
EtcdAcceptor::Output EtcdAcceptor::settle(Verdict verdict, const EtcdSight& seen,
                                          bool fresh) const {
  if (!fresh) {
    return look();
  }
  if (maybe_done_ && writes_record(request_) && verdict != Verdict::accepted &&
      verdict != Verdict::two_values) {
    return fault(FaultKind::unreachable,
                 "no answer in time, and other clients have changed the lock in the meantime");
  }
  return answer(verdict, seen);
}

EtcdAcceptor::Output EtcdAcceptor::without_record(const EtcdSight& seen, bool fresh) const {
  if (!fresh) {
    return look();
  }
  if (std::holds_alternative<Heartbeat>(request_)) {
    return settle(Verdict::gone, seen, fresh);
  }
  if (seen.is_orphaned()) {
    const std::string name = place_.keys.name;
    return fault(FaultKind::corrupt, "the record of lock " + name +
                                         " was removed while it was held; after its holder " +
                                         "has exited, remove the keys " + place_.keys.beats().key +
                                         "*");
  }
  if (std::holds_alternative<Accept>(request_)) {
    return settle(Verdict::low, seen, fresh);
  }
  if (std::holds_alternative<Read>(request_)) {
    return settle(Verdict::state, seen, fresh);
  }
  return or_else_ ? Output{.reply = *or_else_}
                  : Output{.txn = making_txn(place_), .crowded = lost_ >= kEtcdLostAtOnce};
}

// Of what is known without a look nothing is read.
EtcdTxn EtcdAcceptor::writing(const EtcdSight& seen, const Durable& next) {
  EtcdWriting writing = writing_txn(place_, {.seen = seen,
                                             .next = next,
                                             .nobody_waits = std::holds_alternative<Fast>(request_),
                                             .evicted = memory_->acceptor.victim_of(request_),
                                             .has_lost = lost_ > 0,
                                             .noted = memory_->noted});
  next_ = std::move(writing.then);
  memory_->noted = writing.noted;
  return std::move(writing.txn);
}

EtcdAcceptor::Output EtcdAcceptor::on_written(const EtcdOutcome& outcome) {
  EtcdSight next = *std::exchange(next_, std::nullopt);
  next.revision = outcome.revision;
  next.record_revision = outcome.revision;
  for (auto& [_, beat] : next.beat_keys) {
    beat.revision = beat.revision == 0 ? outcome.revision : beat.revision;
  }
  if (!outcome.ranges.empty()) {
    learn_tickets(place_.keys, outcome.ranges.front(), next);
  } else if (std::holds_alternative<Fast>(request_)) {
    next.tickets_revision = outcome.revision;  // as was compared
  }
  remember(next);
  changes_ = false;
  return answer(*std::exchange(verdict_, std::nullopt), next);
}

// What has been told of the lock meanwhile may be newer than that ticket, or not.
EtcdAcceptor::Output EtcdAcceptor::on_posted(std::int64_t revision) {
  EtcdSight now = *std::exchange(next_, std::nullopt);
  const Post& post = std::get<Post>(request_);
  const Ticket mine = as_stored(post, now.is_sleeper(post)).ticket;
  if (memory_->known && memory_->known->revision >= now.revision) {  // others may be posted, too
    now = *memory_->known;
  }
  const ClientId& client = mine.claim.client;
  const bool used_up =
      now.revision > revision && now.durable.value && now.durable.value->find(client) != nullptr;
  if (now.tickets_revision < revision && !used_up) {
    now.ticket_revisions[client.text] = revision;
    std::vector<Ticket>& tickets = now.soft.tickets;
    std::erase_if(tickets, [&](const Ticket& old) { return old.claim.client == client; });
    tickets.insert(std::ranges::upper_bound(tickets, mine, senior), mine);
  }
  if (!memory_->known || memory_->known->revision <= now.revision) {
    memory_->known = now;
  }
  memory_->posted_at = std::max(memory_->posted_at, revision);
  changes_ = false;
  return answer(*std::exchange(verdict_, std::nullopt), now);
}

EtcdAcceptor::Output EtcdAcceptor::on_outcome(const EtcdOutcome& outcome) {
  return counted(conclude(outcome));
}

EtcdAcceptor::Output EtcdAcceptor::conclude(const EtcdOutcome& outcome) {
  const std::size_t parts = reading_txn(place_).ranges.size();
  if (outcome.cluster != place_.cluster) {
    memory_->known.reset();
    return fault(
        FaultKind::not_member,
        "this is not the etcd cluster that the group was created in; correct lock_servers");
  }
  if (next_ && outcome.succeeded) {
    return std::holds_alternative<Post>(request_) ? on_posted(outcome.revision)
                                                  : on_written(outcome);
  }
  if (std::exchange(next_, std::nullopt) && outcome.ranges.size() != parts) {
    verdict_.reset();
    changes_ = false;
    ++lost_;
    return look();
  }
  if (outcome.ranges.size() != parts || outcome.ranges.back().size() != 1 ||
      outcome.ranges.back()[0].mod_revision != place_.group.revision) {
    memory_->known.reset();
    return fault(FaultKind::not_member,
                 "its keys were removed, or now belong to another group or epoch");
  }
  const auto seen = sight_of(place_.keys, place_.where.epoch, outcome);
  if (!seen) {
    memory_->known.reset();
    return fault(FaultKind::corrupt, "the keys of lock " + place_.keys.name + " under " +
                                         place_.keys.prefix + " are not in dex-lock's format");
  }
  remember(*seen);
  if (call_ == shared_call_) {
    memory_->shared = *seen;
    memory_->shared_by = call_;
  }
  if (std::holds_alternative<Post>(request_)) {
    memory_->posted_at = std::max(memory_->posted_at, seen->revision);
  }
  const std::optional<Verdict> verdict = std::exchange(verdict_, std::nullopt);
  const bool changed = std::exchange(changes_, false);
  if (verdict && outcome.succeeded) {
    return answer(*verdict, *seen);
  }
  if (changed && !outcome.succeeded && ++lost_ > kEtcdLostMax) {
    return fault(FaultKind::busy, "too many clients are updating this lock concurrently");
  }
  if (std::holds_alternative<Read>(request_) && !seen->is_orphaned()) {
    return answer(Verdict::state, *seen);
  }
  return evaluate(*seen, true);
}

void EtcdAcceptor::give_up() {
  memory_->posts_unsure = memory_->posts_unsure || std::holds_alternative<Post>(request_);
}

EtcdAcceptor::Output EtcdAcceptor::on_unknown(std::optional<Fault> or_else) {
  if (std::exchange(verdict_, std::nullopt)) {  // the next outcome is that of reading
    maybe_done_ = true;
    memory_->posts_unsure = memory_->posts_unsure || std::holds_alternative<Post>(request_);
  }
  next_.reset();
  changes_ = false;
  place_.told_from = 0;
  or_else_ = std::move(or_else);
  return counted(look());
}

std::optional<EtcdTxn> EtcdAcceptor::beat() {
  const auto* heartbeat = std::get_if<Heartbeat>(&request_);
  if (heartbeat == nullptr || !memory_->known || memory_->known->record_revision == 0) {
    return std::nullopt;
  }
  EtcdSight next = *memory_->known;
  if (apply(next.durable, next.soft, next.boot(), *heartbeat).verdict != Verdict::beating ||
      next.soft.beats == memory_->known->soft.beats || !next.beat_keys.contains(heartbeat->token) ||
      !next.has_all_slots()) {
    return std::nullopt;
  }
  beaten_over_ = memory_->known;
  call_ = ++memory_->calls;
  return beating_txn(place_, *memory_->known, *heartbeat);
}

Reply EtcdAcceptor::on_beaten(std::int64_t revision, const std::vector<EtcdKeyValue>& tickets) {
  const auto& heartbeat = std::get<Heartbeat>(request_);
  // Another hold of this lock may have been renewed in the same transaction.
  const bool together = memory_->known && memory_->known->revision == revision;
  EtcdSight next = together ? *memory_->known : *beaten_over_;
  next.revision = revision;
  next.soft.beats[heartbeat.token] = heartbeat.beat;
  next.beat_keys[heartbeat.token].revision = revision;
  learn_tickets(place_.keys, tickets, next);
  remember(next);
  return *answer(Verdict::beating, next).reply;
}

EtcdAcceptor::Output EtcdAcceptor::look() const {
  EtcdTxn txn = reading_txn(place_);
  txn.serializable_from = place_.told_from;
  return Output{.txn = std::move(txn)};
}

EtcdAcceptor::Output EtcdAcceptor::answer(Verdict verdict, const EtcdSight& seen) const {
  const auto* read = std::get_if<Read>(&request_);
  State state = shown(seen, read != nullptr && read->long_queue);
  if (const auto* post = std::get_if<Post>(&request_);
      state.queue && post != nullptr && !post->remove) {
    state.queue->position = static_cast<std::uint32_t>(seen.tickets_ahead_of(post->ticket));
  }
  if (may_be_granted_unchecked(request_, seen)) {
    const Ballot& accepted = seen.durable.accepted;
    state.promised = std::max(state.promised, Ballot{accepted.epoch, accepted.round + 1, {}, 0});
  }
  return Output{.reply = Answer{verdict, std::move(state)}};
}

EtcdAcceptor::Output EtcdAcceptor::fault(FaultKind kind, const std::string& text) const {
  return Output{.reply = Fault{kind, place_.server + ": " + text}};
}

}  // namespace dexlock
