#include "client/backends/cas/rules/cas_acceptor.hpp"

#include <algorithm>
#include <span>
#include <utility>
#include <variant>

#include "client/backends/cas/rules/recovery.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/longer_terms.hpp"
#include "protocol/record/record.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock {
namespace {

// Heartbeats are stored with the record, so they are lost only together with their holder.
BootId boot_of(const StoredLock& lock) { return BootId{"g" + std::to_string(lock.generation)}; }

std::span<const QueuedTicket> head_of(const StoredLock& lock, std::size_t size = kQueueHead) {
  return std::span(lock.queue).first(std::min(lock.queue.size(), size));
}

const ClientId& client_of(const QueuedTicket& queued) { return queued.ticket.claim.client; }

SoftState soft_of(const StoredLock& lock, std::size_t tickets = kQueueHead) {
  SoftState soft{.beats = lock.beats};
  for (const QueuedTicket& queued : head_of(lock, tickets)) {
    soft.tickets.push_back(queued.ticket);
    if (soft.tickets.size() > kQueueHead) {
      soft.tickets.back().ttl = kTicketOfSleeper;
    }
  }
  return soft;
}

bool waits_for_done_job(const Ticket& ticket, const Record& record) {
  return is_job_client(ticket.claim.client) && without_done_jobs({ticket}, record.done).empty();
}

// What the only acceptor accepts is chosen, so a grant uses up its ticket, and a token that has
// left the record never returns.
void store_record(StoredLock& lock, Durable next, std::chrono::milliseconds wall_time) {
  const Record& before = lock.durable.value;
  const Record& after = next.value;
  for (const Holder& holder : before.holders) {
    if (after.find(holder.token) == nullptr) {
      lock.history.end(holder, after, wall_time);
    }
  }
  for (const Holder& holder : after.holders) {
    if (before.find(holder.token) == nullptr) {
      lock.history.add({.token = holder.token, .from = wall_time, .who = holder.who});
      std::erase_if(lock.queue, [&](const auto& one) { return client_of(one) == holder.client; });
    }
  }
  // These waiters all leave together, and many of their removals would lose the race for the key.
  if (after.done != before.done) {
    std::erase_if(lock.queue,
                  [&](const auto& one) { return waits_for_done_job(one.ticket, after); });
  }
  lock.beats.erase_if([&](const auto& beat) { return after.find(beat.first) == nullptr; });
  // A refused `run --try` writes the record again, which must not make a dead holder look alive.
  lock.active_at = after.is_free() || after.holders != before.holders ? wall_time : lock.active_at;
  lock.durable = std::move(next);
}

// Such a handover would keep the others waiting for the whole claim time.
bool hands_to_absent_waiter(const StoredLock& lock, const Record& next) {
  return std::ranges::any_of(next.holders, [&](const Holder& holder) {
    return holder.ticket && lock.durable.value->find(holder.token) == nullptr &&
           std::ranges::find(lock.queue, holder.client, client_of) == lock.queue.end();
  });
}

// A lost record may have promised the same ballot, and its proposer still builds on that record.
bool descends_from(const Record& base, const Record& next) {
  return next.count >= base.count && std::ranges::all_of(next.holders, [&](const Holder& holder) {
           const Holder* before = base.find(holder.token);
           return count_of(holder.token) > base.count ||
                  (before != nullptr && continues_grant(*before, holder));
         });
}

// Nobody watches the tickets behind the head, and a waiter refreshes its own when it gets there.
bool needs_no_write(const StoredLock& lock, const QueuedTicket& old, const Post& post,
                    const std::string& mailbox) {
  Ticket same = post.ticket;
  if (std::cmp_greater_equal(&old - lock.queue.data(), kQueueHead)) {
    same.refresh = old.ticket.refresh;
    same.terms.claim = old.ticket.terms.claim;
    same.ttl = old.ticket.ttl;
  }
  return !post.remove && old.mailbox == mailbox && ticket_text(same) == ticket_text(old.ticket);
}

// One ticket of this process has expired, so the process is probably dead. Its tickets behind the
// head would otherwise expire only eight at a time. If it is alive, its next polls post them again.
void drop_sleepers_of(StoredLock& lock, const std::string& mailbox) {
  const auto sleepers =
      std::ranges::subrange(lock.queue.begin() + std::ssize(head_of(lock)), lock.queue.end());
  lock.queue.erase(std::ranges::remove(sleepers, mailbox, &QueuedTicket::mailbox).begin(),
                   lock.queue.end());
}

bool store_ticket(StoredLock& lock, const Post& post, const std::string& mailbox) {
  const auto old = std::ranges::find(lock.queue, post.ticket.claim.client, client_of);
  if (old == lock.queue.end()) {
    if (post.remove || lock.queue.size() >= kCasQueueMax) {
      return false;
    }
  } else if (post.ticket.refresh < old->ticket.refresh ||
             needs_no_write(lock, *old, post, mailbox)) {
    return false;
  } else {
    const std::string owner = old->mailbox;
    lock.queue.erase(old);
    if (post.remove && owner != mailbox) {
      drop_sleepers_of(lock, owner);
    }
  }
  if (!post.remove) {
    const auto place =
        std::ranges::upper_bound(lock.queue, post.ticket, senior, &QueuedTicket::ticket);
    lock.queue.insert(place, {post.ticket, mailbox});
  }
  return true;
}

// Returns the longest span that the client asks for itself. A handover was checked with its ticket.
std::chrono::milliseconds asked_span(const StoredLock& lock, const Request& request) {
  std::chrono::milliseconds span{};
  if (const auto* fast = std::get_if<Fast>(&request)) {
    span = span_of(fast->asker.terms);
  } else if (const auto* post = std::get_if<Post>(&request); post != nullptr && !post->remove) {
    span = span_of(post->ticket.terms);
  } else if (const auto* accept = std::get_if<Accept>(&request)) {
    for (const Holder& holder : accept->value->holders) {
      // Longer terms come with a new operation ID, and are checked like a new grant.
      if (!holder.ticket && lock.durable.value->find(GrantId{holder.token, holder.op}) == nullptr) {
        span = std::max(span, span_of(holder.terms));
      }
    }
  }
  return span;
}

// Returns true if the lock goes to waiters, and nothing else changes that could end a wait.
bool is_plain_handover(const Record& before, const Record& after) {
  const auto is_successor = [&](const Holder& holder) {
    return holder.ticket && before.find(holder.token) == nullptr;
  };
  return std::ranges::any_of(after.holders, is_successor) && after.gate == before.gate &&
         after.done == before.done && after.reservations == before.reservations &&
         after.capacity == before.capacity;
}

bool has_ticket(std::span<const QueuedTicket> tickets, const ClientId& client) {
  return std::ranges::find(tickets, client, client_of) != tickets.end();
}

void add_mailbox(std::vector<std::string>& mailboxes, const QueuedTicket& queued) {
  if (std::ranges::find(mailboxes, queued.mailbox) == mailboxes.end()) {
    mailboxes.push_back(queued.mailbox);
  }
}

std::string seconds_text(std::chrono::milliseconds span) {
  return std::to_string(std::chrono::ceil<std::chrono::seconds>(span).count()) + "s";
}

}  // namespace

Reply CasAcceptor::serve(StoredLock& lock, const Request& request, const Context& context,
                         Effects& effects) {
  const auto span = asked_span(lock, request);
  if (context.max_timeout.count() > 0 && span > context.max_timeout) {
    return Fault{FaultKind::denied, "the timeout plus the stop timeout is " + seconds_text(span) +
                                        ", but max_timeout is " +
                                        seconds_text(context.max_timeout) +
                                        "; shorten them, or add max_timeout=" + seconds_text(span) +
                                        " to the URL on all clients"};
  }
  effects.asked_span = std::max(effects.asked_span, span);
  if (const auto* post = std::get_if<Post>(&request)) {
    const bool is_behind = !lock.queue.empty() && senior(lock.queue.front().ticket, post->ticket);
    if (post->remove || ((!is_behind || !context.defers_tickets) &&
                         !waits_for_done_job(post->ticket, lock.durable.value))) {
      effects.changed |= store_ticket(lock, *post, context.mailbox);
    }
    State state = shown_state(lock);
    if (state.queue && !post->remove) {
      state.queue->position = static_cast<std::uint32_t>(
          std::ranges::lower_bound(lock.queue, post->ticket, senior, &QueuedTicket::ticket) -
          lock.queue.begin());
    }
    return Answer{Verdict::state, std::move(state)};
  }
  if (const auto* read = std::get_if<Read>(&request)) {
    return Answer{Verdict::state, shown_state(lock, read->long_queue)};
  }
  if (const auto* prepare = std::get_if<Prepare>(&request)) {
    effects.changed |= resume_holder(lock, prepare->own);
  } else if (const auto* beat = std::get_if<Heartbeat>(&request)) {
    effects.changed |= resume_holder(lock, beat->own);
    if (const Holder* listed = lock.durable.value->find(beat->token);
        listed != nullptr && is_stand_in(*listed)) {
      return Answer{Verdict::gone, shown_state(lock)};
    }
  }
  if (const auto* accept = std::get_if<Accept>(&request);
      accept != nullptr && accept->ballot != lock.durable.accepted &&
      (!descends_from(lock.durable.value, accept->value) ||
       hands_to_absent_waiter(lock, accept->value))) {
    return Answer{Verdict::low, shown_state(lock)};
  }
  Durable durable = lock.durable;
  SoftState soft = soft_of(lock);
  const Step step = acceptor_.apply(durable, soft, boot_of(lock), request, {});
  if (step.verdict == Verdict::promise) {
    State state = shown_state(lock);
    state.promised = durable.promised;
    state.fence = durable.fence;
    return Answer{step.verdict, std::move(state)};
  }
  if (step.durable_changed) {
    const auto token = acceptor_.victim_of(request);
    const Holder* victim = token ? lock.durable.value->find(*token) : nullptr;
    if (victim != nullptr && durable.value->find(*token) == nullptr) {
      effects.evicted = *victim;
    }
    store_record(lock, std::move(durable), context.wall_time);
  } else if (step.soft_changed) {
    lock.beats = std::move(soft.beats);
    lock.active_at = context.wall_time;
  }
  effects.changed |= step.durable_changed || step.soft_changed;
  // The only acceptor cannot have missed a grant, so it has lost the record.
  return Answer{step.verdict == Verdict::behind ? Verdict::gone : step.verdict, shown_state(lock)};
}

State shown_state(const StoredLock& lock, bool long_queue) {
  State state = state_of(lock.durable, soft_of(lock, long_queue ? kTicketsPerReplyMax : kQueueHead),
                         boot_of(lock));
  if (lock.queue.size() > state.tickets.size()) {
    state.queue = QueueSummary{static_cast<std::uint32_t>(lock.queue.size()),
                               lock.queue.back().ticket.number, std::nullopt};
  }
  return state;
}

std::vector<std::string> mailboxes_of(const StoredLock& before, const StoredLock& after) {
  std::vector<std::string> mailboxes;
  for (const StoredLock* lock : {&before, &after}) {
    for (const QueuedTicket& queued : head_of(*lock)) {
      add_mailbox(mailboxes, queued);
    }
  }
  return mailboxes;
}

std::vector<std::string> mailboxes_to_notify(const StoredLock& before, const StoredLock& after) {
  if (!is_plain_handover(before.durable.value, after.durable.value)) {
    return is_news(before, after) ? mailboxes_of(before, after) : std::vector<std::string>();
  }
  std::vector<std::string> mailboxes;
  const Record& record = after.durable.value;
  for (const QueuedTicket& queued : before.queue) {
    if (record.find(client_of(queued)) != nullptr) {
      add_mailbox(mailboxes, queued);
    }
  }
  // The releasing client may not have seen the ticket of another waiter that fits.
  if (record.holders.front().mode != Mode::exclusive && !after.queue.empty()) {
    add_mailbox(mailboxes, after.queue.front());
  }
  for (const QueuedTicket& queued : head_of(before)) {
    if (!has_ticket(head_of(after), client_of(queued))) {
      add_mailbox(mailboxes, queued);
    }
  }
  // A waiter that enters the head has to refresh its ticket.
  for (const QueuedTicket& queued : head_of(after)) {
    if (!has_ticket(head_of(before), client_of(queued))) {
      add_mailbox(mailboxes, queued);
    }
  }
  return mailboxes;
}

std::chrono::milliseconds leased_span(const StoredLock& lock, const Request& request) {
  const auto* beat = std::get_if<Heartbeat>(&request);
  const Holder* renewed = beat != nullptr ? lock.durable.value->find(beat->token) : nullptr;
  const bool renews =
      renewed != nullptr && (!is_stand_in(*renewed) || renewed->op == beat->own.grant.op);
  return renews ? span_of(renewed->terms) : asked_span(lock, request);
}

bool asks_for_lease(const Request& request) {
  const auto* prepare = std::get_if<Prepare>(&request);
  const auto* post = std::get_if<Post>(&request);
  return std::holds_alternative<Fast>(request) || (post != nullptr && !post->remove) ||
         (prepare != nullptr && prepare->intent == Intent::acquire);
}

bool is_news(const StoredLock& before, const StoredLock& after) {
  return before.durable.value != after.durable.value ||
         !std::ranges::equal(head_of(before), head_of(after), {}, client_of, client_of);
}

}  // namespace dexlock
