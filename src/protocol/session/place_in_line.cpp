#include "protocol/session/place_in_line.hpp"

#include <algorithm>

#include "base/invariant.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock {
namespace {

// Refresh numbers follow the clock like heartbeat numbers.
constexpr Nanoseconds kRefreshUnit = std::chrono::milliseconds(100);

// A ticket expires if it has not been refreshed for this long.
std::chrono::milliseconds ticket_life(const Terms& terms) { return 2 * terms.claim; }

// One that tries once renews its ticket with each try, and is given up when it has missed two.
constexpr std::int64_t kTriesMissed = 3;

// No client draws this number. Tickets that have it are ordered by client ID, and so by arrival.
constexpr std::uint32_t kBypassNumber = 0;

// A later value shows that `token` was never granted to `client`: it does not know of the token, or
// knows it as that of another.
bool denies(const Record& later, FencingToken token, const ClientId& client) {
  const Holder* holder = later.find(token);
  return later.count < count_of(token) || (holder != nullptr && holder->client != client) ||
         (later.last && later.last->token == token && later.last->client != client);
}

const Ticket* ticket_of(const ClientId& client, const State& state) {
  const auto at = std::ranges::find(state.tickets, client,
                                    [](const Ticket& shown) { return shown.claim.client; });
  return at != state.tickets.end() ? &*at : nullptr;
}

// Whoever asks looks at a majority with that very question: a ticket that it shows as it was seen
// too long ago is silent, also if an earlier process saw it. A grant that what has been chosen does
// not know of used nothing up.
bool has_left(const DepartedWaiters& departed, const Ticket& ticket, const Record& base) {
  const ClientId& client = ticket.claim.client;
  const auto sighting = std::ranges::find(departed.seen, client, &TicketSighting::client);
  if (sighting != departed.seen.end() && sighting->refresh >= ticket.refresh &&
      elapsed_for_observer(sighting->since, departed.asked) >= ticket.ttl) {
    return true;
  }
  const auto successor = departed.successors.find(client);
  return successor != departed.successors.end() && successor->second.refresh >= ticket.refresh &&
         !denies(base, successor->second.token, client);
}

}  // namespace

// Who has the lock may not have taken its ticket back yet.
std::vector<Ticket> DepartedWaiters::waiting(const Record& base, std::vector<Ticket> queue) const {
  std::erase_if(queue, [&](const Ticket& ticket) {
    return !queues || has_left(*this, ticket, base) ||
           (ticket.claim.client != client && base.find(ticket.claim.client) != nullptr);
  });
  return queue;
}

PlaceInLine::PlaceInLine(const SessionSetup& setup)
    : asker_{.claim = setup.claim,
             .terms = setup.terms,
             .proposer = setup.proposer,
             .who = setup.who},
      queues_(setup.queues),
      takes_turns_(setup.takes_turns),
      step_(setup.step),
      majority_(majority(setup.servers)),
      queue_(setup.servers, setup.claim.client) {}

// The lease of a handover counts from a refresh. Without handovers, fewer refreshes are enough.
Nanoseconds PlaceInLine::refresh_period(const Terms& terms) const {
  return Nanoseconds(terms.claim) / (queues_ ? 4 : 2);
}

void PlaceInLine::take(std::uint32_t number, std::uint32_t refresh) {
  ticket_ = asker_;
  drawn_ = number;
  ticket_->number = bypasses_ ? kBypassNumber : number;
  ticket_->refresh = refresh;
  ticket_->ttl = saved_
                     ? std::chrono::duration_cast<std::chrono::milliseconds>(kTriesMissed * step_)
                     : ticket_life(asker_.terms);
  sent_.clear();
}

std::optional<Post> PlaceInLine::keep_ticket(Instant now) {
  const Nanoseconds period = refresh_period(ticket_ ? ticket_->terms : asker_.terms);
  if (period <= Nanoseconds(0)) {
    return std::nullopt;
  }
  if (!ticket_) {
    if (queue_.highest_number() >= kTicketNumberMax) {
      return std::nullopt;  // without a ticket it waits all the same, after all others
    }
    take(arrived_after_.value_or(queue_.highest_number()) + 1, 0);
    return renew(now);
  }
  const bool due = !sent_.empty() && elapsed_for_holder(sent_.back().second, now) >= period;
  return due ? renew(now) : std::nullopt;
}

std::optional<Post> PlaceInLine::renew(Instant now) {
  const auto number = std::max<std::int64_t>(std::int64_t{refresh_} + 1, now.boot / kRefreshUnit);
  if (number > std::int64_t{kTicketNumberMax}) {
    return std::nullopt;
  }
  refresh_ = static_cast<std::uint32_t>(number);
  ticket_->refresh = refresh_;
  if (saved_) {
    saved_->refresh = refresh_;  // Servers ignore a removal that names an earlier refresh.
  } else {
    ticket_->terms = asker_.terms;
    ticket_->ttl = ticket_life(asker_.terms);
  }
  std::erase_if(sent_, [&](const auto& sent) {
    return elapsed_for_holder(sent.second, now) >= Nanoseconds(asker_.terms.claim);
  });
  sent_.emplace_back(refresh_, now);
  return repeat();
}

// A client that calls again and again keeps its ticket between its connections.
std::optional<Post> PlaceInLine::repeat() const {
  return ticket_ ? std::optional(Post{.ticket = *ticket_, .connected = !saved_}) : std::nullopt;
}

bool PlaceInLine::is_behind(const Ticket& other) const {
  return ticket_ ? senior(other, *ticket_) : !bypasses_ || other.number == kBypassNumber;
}

// A listed waiter that can use the lock is never bypassed, because it may be an older client that
// cannot do the same.
bool PlaceInLine::is_head_kept_out(const Record& record, WallTime wall_time) const {
  std::vector<Ticket> ahead = others();
  std::erase_if(ahead, [this](const Ticket& other) { return !is_behind(other); });
  return (ahead.size() >= kQueueHead || queue_.is_behind_head()) &&
         std::ranges::all_of(ahead, [&](const Ticket& other) {
           return other.number == kBypassNumber || is_kept_out(record, other.claim, "", wall_time);
         });
}

std::optional<Post> PlaceInLine::bypass_kept_out(const Record& record, WallTime wall_time,
                                                 Instant now) {
  const bool is_reserved = std::ranges::any_of(
      record.reservations, [&](const Reservation& one) { return !one.has_expired(wall_time); });
  const bool bypasses = is_reserved && !is_kept_out(record, asker_.claim, "", wall_time) &&
                        (bypasses_ || is_head_kept_out(record, wall_time));
  if (std::exchange(bypasses_, bypasses) == bypasses || !ticket_) {
    return std::nullopt;
  }
  ticket_->number = bypasses_ ? kBypassNumber : drawn_;
  queue_.forget_position();
  return renew(now);
}

// This is known before any server lists the ticket, which a full queue may never do.
bool PlaceInLine::bypasses_into_head() const {
  return bypasses_ &&
         !std::ranges::all_of(others(), [this](const Ticket& other) { return is_behind(other); });
}

bool PlaceInLine::is_behind_head() const {
  return queue_.is_behind_head() && !bypasses_into_head();
}

bool PlaceInLine::lacks_position() const {
  return (ticket_ || bypasses_) && queue_.lacks_position() && !bypasses_into_head();
}

void PlaceInLine::forget_ticket() {
  bypasses_ = false;
  distrusted_.reset();
  ticket_.reset();
  heard_.reset();
  arrived_after_.reset();
  queue_.forget_position();
}

std::optional<Post> PlaceInLine::disable() {
  queues_ = false;
  step_ = {};
  if (takes_turns_) {
    return std::nullopt;
  }
  queue_ = QueueView(2 * majority_, asker_.claim.client);
  return drop_ticket();
}

std::optional<Post> PlaceInLine::stand_on(Instant now) {
  return ticket_ ? renew(now) : std::nullopt;
}

std::optional<Post> PlaceInLine::drop_ticket() {
  const std::optional<Ticket> ticket = std::exchange(ticket_, std::nullopt);
  return ticket ? std::optional(Post{.ticket = *ticket, .remove = true}) : std::nullopt;
}

std::optional<Post> PlaceInLine::follow(std::size_t servers, Instant now) {
  queue_ = QueueView(servers, asker_.claim.client);
  majority_ = majority(servers);
  heard_.reset();
  successors_.clear();
  return ticket_ ? renew(now) : std::nullopt;
}

Nanoseconds PlaceInLine::longest_pause(Nanoseconds poll_max) const {
  return ticket_ ? std::min(poll_max, refresh_period(asker_.terms)) : poll_max;
}

std::optional<Instant> PlaceInLine::sent(std::uint32_t refresh) const {
  const auto at = std::ranges::find(sent_, refresh, &std::pair<std::uint32_t, Instant>::first);
  return ticket_ && at != sent_.end() ? std::optional(at->second) : std::nullopt;
}

void PlaceInLine::resume(const std::optional<SavedPlace>& saved) {
  saved_ = saved;
  refresh_ = saved ? saved->refresh : 0;
}

bool PlaceInLine::refused(Instant now) {
  const bool soon =
      queues_ && step_ > Nanoseconds(0) && kTriesMissed * step_ <= Nanoseconds(asker_.terms.lease);
  if (!soon || (!saved_ && queue_.highest_number() >= kTicketNumberMax)) {
    return false;
  }
  if (!saved_) {
    saved_ = SavedPlace{.number = queue_.highest_number() + 1, .refresh = 0, .refused = {}};
  }
  saved_->refused = now;
  return true;
}

// What this client asks next comes behind its ticket on every server. It never believes that it has
// inherited the lock, but asks for a grant of its own.
std::optional<Post> PlaceInLine::come_back(Instant now) {
  INVARIANT(saved_.has_value());
  if (elapsed_for_holder(saved_->refused, now) > kTriesMissed * step_) {
    return leave();
  }
  take(saved_->number, saved_->refresh);
  return renew(now);
}

std::optional<Post> PlaceInLine::leave() {
  if (saved_ && saved_->refresh != 0) {
    take(saved_->number, saved_->refresh);
  }
  saved_.reset();
  return drop_ticket();
}

void PlaceInLine::saw(std::size_t server, const State& state, const LockView& known, Instant now) {
  if ((queues_ || takes_turns_) && state.lists_tickets) {
    note_successors(state, known);
    queue_.saw(server, state.tickets, now, state.queue);
    if (distrusted_) {
      distrusted_->follow(sightings());
    }
    if (!arrived_after_ && heard_.set(server).count() >= majority_) {
      arrived_after_ = queue_.highest_number();
    }
  }
}

// Who has had the lock has used its ticket up; unless a newer value, which does not know of the
// grant, shows that it was never chosen.
void PlaceInLine::note_successors(const State& state, const LockView& known) {
  constexpr std::size_t kSuccessorsMax = 256;  // forgetting them costs a turn, never safety
  const auto outvotes = [&](const State& newer, const ClientId& client, const Successor& one) {
    return newer.accepted > one.at && denies(record_of(newer), one.token, client);
  };
  if (successors_.size() >= kSuccessorsMax) {
    successors_.clear();
  }
  const auto note = [&](const ClientId& client, const Successor& one) {
    const bool outvoted = std::ranges::any_of(
        known.states(), [&](const auto& shown) { return shown && outvotes(*shown, client, one); });
    if (!outvoted) {
      queue_.granted(client, one.refresh);
      successors_[client] = one;
    }
  };
  for (const Holder& holder : record_of(state).holders) {
    std::optional<std::uint32_t> used = holder.ticket;
    const Ticket* beside = ticket_of(holder.client, state);
    if (!used && beside != nullptr && state.accepted.fast == 0) {
      used = beside->refresh;  // it asked for a grant of its own, and is taking this ticket back
    }
    if (!used) {
      continue;
    }
    note(holder.client, {*used, holder.token, state.accepted});
  }
  std::erase_if(successors_, [&](const auto& entry) {
    const auto& [client, one] = entry;
    const bool outvoted = outvotes(state, client, one);
    if (outvoted) {
      queue_.not_granted(client, one.refresh);
    }
    return outvoted;
  });
}

std::size_t PlaceInLine::rank(const Record& held) const {
  const auto listed = std::ranges::count_if(others(), [&](const Ticket& other) {
    return held.find(other.claim.client) == nullptr && is_behind(other);
  });
  const auto ahead = static_cast<std::size_t>(listed);
  return bypasses_into_head() ? ahead : queue_.all_ahead(ahead);
}

DepartedWaiters PlaceInLine::departed(Instant now) const {
  DepartedWaiters departed{.queues = queues_,
                           .seen = queue_.sightings(),
                           .asked = now,
                           .successors = successors_,
                           .client = asker_.claim.client};
  if (ticket_) {  // it waits still, although an earlier try of its own may have been accepted
    departed.successors.erase(departed.client);
  }
  return departed;
}

}  // namespace dexlock
