#include "protocol/session/queue_stall.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace dexlock::phases {
namespace {

// No waiter asks for more than two claim times. A store shows a longer lifetime only for sleepers.
Nanoseconds own_lifetime(const Ticket& ticket) {
  return std::min(ticket.ttl, 2 * ticket.terms.claim);
}

// A handover uses up only the refresh that it names. A later refresh stays listed until it expires.
bool has_outlived_handover(const Record& record, const Ticket& ticket) {
  const Holder* holder = record.find(ticket.claim.client);
  return holder != nullptr && holder->ticket && *holder->ticket < ticket.refresh;
}

std::uint32_t heartbeat_checksum(const LockView& view) {
  std::uint32_t sum = 0;
  for (const Holder& holder : view.record().holders) {
    std::uint32_t latest = 0;
    for (const auto& state : view.states()) {
      if (state && state->beats.contains(holder.token)) {
        latest = std::max(latest, state->beats.at(holder.token));
      }
    }
    sum += latest;
  }
  return sum;
}

}  // namespace

void QueueStall::restart(Instant now) {
  since_ = now;
  has_dead_waiter_ = false;
  last_taken_.reset();
}

void QueueStall::observe_record(const Contender& contender, Instant now) {
  const Record& record = contender.view().record();
  const std::uint32_t heartbeats =
      contender.may_acquire({}, now) ? 0 : heartbeat_checksum(contender.view());
  const bool is_in_use = (heartbeats != 0 && heartbeats != heartbeats_) ||
                         (since_ && record.count > grants_ + 1) ||
                         record.gate.state != GateState::open || contender.is_kept_out(record);
  if (is_in_use) {
    in_use_at_ = now;
  }
  // The eviction of an unused handover leaves the previous holder unchanged.
  const bool was_released =
      record.holders.size() != holders_ &&
      (!record.last || (record.last->how != EndKind::expired && record.last->token != departed_));
  if (!since_ || is_in_use || record.count != grants_ || was_released) {
    restart(now);
    watch_ = {};
  }
  grants_ = record.count;
  holders_ = record.holders.size();
  departed_ = record.last ? record.last->token : FencingToken{};
  heartbeats_ = heartbeats;
}

bool QueueStall::note_refreshes(const std::vector<Ticket>& ahead, Instant now) {
  const auto client_of = [](const Ticket& one) -> const ClientId& { return one.claim.client; };
  std::erase_if(refreshed_, [&](const auto& entry) {
    const auto ticket = std::ranges::find(ahead, entry.first, client_of);
    return ticket == ahead.end() || elapsed_for_observer(entry.second, now) >= ticket->terms.claim;
  });
  bool has_refresh = false;
  for (const Ticket& ticket : ahead) {
    const auto before = std::ranges::find(ahead_, ticket.claim.client, client_of);
    if (before != ahead_.end() && before->refresh < ticket.refresh) {
      refreshed_[ticket.claim.client] = now;
      has_refresh = true;
    }
  }
  return has_refresh;
}

void QueueStall::observe(const Contender& contender, Instant now) {
  observe_record(contender, now);
  const PlaceInLine& place = contender.place();
  const auto is_irrelevant = [&](const Ticket& ticket) {
    return !place.is_behind(ticket) ||
           contender.view().record().find(ticket.claim.client) != nullptr;
  };
  std::vector<Ticket> ahead = place.others();
  std::erase_if(ahead, is_irrelevant);
  if (note_refreshes(ahead, now)) {
    restart(now);
    if (holders_ > 0 && !contender.is_blocked_by(contender.view().record())) {
      in_use_at_ = now;  // That waiter needs more than the holders have left.
    }
  }
  for (Ticket& expired : place.left_behind()) {
    if (!is_irrelevant(expired)) {
      has_dead_waiter_ = true;
      ahead.insert(std::ranges::upper_bound(ahead, expired, senior), std::move(expired));
    } else if (has_outlived_handover(contender.view().record(), expired)) {
      has_dead_waiter_ = true;  // The tickets of dead successors may have hidden all others.
    }
  }
  ahead_ = std::move(ahead);

  std::vector<TicketSighting> listed;
  std::ranges::transform(ahead_, std::back_inserter(listed), [now](const Ticket& ticket) {
    return TicketSighting{ticket.claim.client, ticket.refresh, now};
  });
  watch_.follow(listed);
  needed_ = place.asker().terms.claim;
  for (const Ticket& ticket : ahead_) {
    has_dead_waiter_ = has_dead_waiter_ || silence_of(ticket, now) >= own_lifetime(ticket);
    needed_ = std::max(needed_, own_lifetime(ticket));
    // A live waiter ahead restarts the stall, but says nothing about this ticket.
    const TicketSighting* first = watch_.first_sighting(ticket.claim.client);
    const bool is_overdue = first != nullptr && !watch_.is_alive(ticket) &&
                            elapsed_for_observer(first->since, now) >= ticket.terms.claim;
    has_stalled_ = has_stalled_ || (is_overdue && contender.may_acquire({}, now));
  }
}

Nanoseconds QueueStall::silence_of(const Ticket& ticket, Instant now) const {
  const TicketSighting* first = watch_.first_sighting(ticket.claim.client);
  return since_ && first != nullptr
             ? std::min(elapsed_for_observer(first->since, now), elapsed_for_observer(*since_, now))
             : Nanoseconds(0);
}

bool QueueStall::is_silent() const {
  return since_ && (has_dead_waiter_ || !ahead_.empty()) && refreshed_.empty();
}

bool QueueStall::has_only_hidden_waiters(const Contender& contender) const {
  return since_ && ahead_.empty() && contender.rank() > 0;
}

std::optional<Nanoseconds> QueueStall::time_left(Instant now) const {
  if (!since_ || ahead_.empty() || in_use_at_ == now) {
    return std::nullopt;
  }
  return needed_ - elapsed_for_observer(*since_, now);
}

// The lifetime of a ticket that was hidden behind the head also counts from the start of the stall.
std::vector<Ticket> QueueStall::take_dead_tickets(const Contender& contender, Instant now) {
  const std::optional<Nanoseconds> left = time_left(now);
  if (!has_dead_waiter_ || !left || left->count() > 0 || !contender.may_acquire({}, now)) {
    return {};
  }
  // If the last removal has had no effect, the waiter pauses before it tries again.
  if (std::exchange(last_taken_, std::nullopt) == ahead_.back().claim.client) {
    return {};
  }
  last_taken_ = ahead_.back().claim.client;
  return ahead_;
}

std::vector<Ticket> QueueStall::overdue_tickets(Instant now) const {
  std::vector<Ticket> overdue;
  std::ranges::copy_if(ahead_, std::back_inserter(overdue), [&](const Ticket& ticket) {
    return silence_of(ticket, now) >= ticket.terms.claim;
  });
  return overdue;
}

}  // namespace dexlock::phases
