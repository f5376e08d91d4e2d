#include "protocol/session/waiter.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "protocol/session/ticket_posts.hpp"

namespace dexlock::phases {
namespace {

constexpr Nanoseconds kShortestPoll = std::chrono::milliseconds(1);

// Each waiter ahead of this one, up to a limit, has at least this long to act.
constexpr Nanoseconds kShortestTurn = std::chrono::milliseconds(100);
constexpr std::size_t kRanksMax = 8;
// Only the first few waiters of the head remove expired tickets, so that not all do the same work.
constexpr std::size_t kSweepers = 3;

// A waiter that is far back is notified when it reaches the head. It polls only to report its
// position, and in case a notification is lost. The interval grows with the position, so all the
// waiters together send few requests.
constexpr Nanoseconds kSleepPerPosition = std::chrono::milliseconds(100);
constexpr Nanoseconds kLongestSleep = std::chrono::seconds(20);
// Without notifications, each group of this many positions adds one interval between polls.
constexpr std::size_t kPositionsPerPoll = 4;

}  // namespace

bool Waiter::is_far_back(const Contender& contender) const {
  return is_queued(contender) && !is_in_last_try_ && contender.place().is_behind_head() &&
         !contender.has_reservation() && !contender.is_listed();
}

std::optional<std::size_t> Waiter::position_if_far_back(const Contender& contender) const {
  return is_far_back(contender) && !contender.view().any_lists_me()
             ? std::optional(contender.rank())
             : std::nullopt;
}

bool Waiter::seems_over_limit(const Contender& contender) const {
  const auto& limit = contender.setup().waiting_max;
  if (!is_queued(contender) || !limit || contender.rank() < *limit) {
    return false;
  }
  // Dead tickets on an unused lock would otherwise turn every such client away indefinitely.
  const Record& record = contender.view().record();
  const bool is_silent = stall_.is_silent() || stall_.has_only_hidden_waiters(contender);
  return !is_silent || contender.is_blocked_by(record) || record.gate.state != GateState::open;
}

bool Waiter::is_queue_full(const Contender& contender) const {
  return seems_over_limit(contender) && !contender.place().lacks_position();
}

Nanoseconds Waiter::delay_of_rank(const Attempts& attempts, const Contender& contender) const {
  if (!is_queued(contender) || is_in_last_try_) {
    return Nanoseconds(0);
  }
  const Nanoseconds each = std::max(4 * attempts.round_trip(), kShortestTurn);
  return each * static_cast<std::int64_t>(std::min(contender.rank(), kRanksMax));
}

void Waiter::post(SessionStep& step, Attempts& attempts, const Contender& contender,
                  GrantHistory& history, const std::optional<Post>& ticket) {
  if (const auto attempt = send_post(step, attempts, history, ticket)) {
    last_post_.emplace(*attempt, contender.setup().servers);
  }
}

void Waiter::sweep(SessionStep& step, Attempts& attempts, const Contender& contender) const {
  if (contender.polls_in_turn() && !lists_) {
    return;
  }
  if (!keeps_ticket(contender) || is_far_back(contender) || contender.rank() < kSweepers) {
    remove_expired_tickets(step, attempts, contender.place());
  }
}

bool Waiter::is_listing_due(const Contender& contender, Instant now) const {
  return contender.polls_in_turn() && (is_last_try_due() || turns_.is_listing_due(contender, now));
}

void Waiter::read(SessionStep& step, Attempts& attempts, const Contender& contender) {
  lists_ = is_listing_due(contender, step.now);
  attempts.read(step, Read{.long_queue = lists_});
}

bool Waiter::read_tickets(SessionStep& step, Attempts& attempts, const Contender& contender) {
  if (lists_) {
    turns_.on_listed(contender, step.now);
  } else if (is_listing_due(contender, step.now)) {
    read(step, attempts, contender);
    return true;
  }
  return false;
}

void Waiter::observe(const Contender& contender, Instant now) {
  if (keeps_ticket(contender)) {
    turns_.observe(contender, now);
    stall_.observe(contender, now);
  }
}

// A live sleeper among these tickets posts its own again, with the same number, at its next poll.
bool Waiter::pass_dead_waiters(SessionStep& step, Attempts& attempts, const Contender& contender) {
  if (contender.polls_in_turn() && !lists_) {
    return false;
  }
  const std::vector<Ticket> dead = stall_.take_dead_tickets(contender, step.now);
  for (const Ticket& ticket : dead) {
    const Post removal{.ticket = ticket, .remove = true};
    &ticket == &dead.back() ? attempts.read(step, removal) : send_removal(step, attempts, removal);
  }
  lists_ = lists_ && dead.empty();
  return !dead.empty();
}

bool Waiter::deserves_last_try(const Contender& contender, Instant now) const {
  return stall_.is_silent() && contender.view().record().gate.state == GateState::open &&
         contender.may_acquire({}, now);
}

bool Waiter::begin_last_try(SessionStep& step, Attempts& attempts, const Contender& contender) {
  is_in_last_try_ = std::exchange(last_try_stall_, std::nullopt) == stall_.since() &&
                    deserves_last_try(contender, step.now);
  if (is_in_last_try_) {  // If no client waits any longer, nothing else would remove these tickets.
    for (const Ticket& ticket : stall_.overdue_tickets(step.now)) {
      send_removal(step, attempts, Post{.ticket = ticket, .remove = true});
    }
  }
  return is_in_last_try_;
}

void Waiter::wait_for_holders(SessionStep& step, Attempts& attempts, Contender& contender,
                              GrantHistory& history, const Record& record,
                              std::optional<Nanoseconds> takeover) {
  PlaceInLine& place = contender.place();
  free_since_.reset();
  is_in_last_try_ = false;
  // Clients that arrive together can count each other only after their tickets have been posted.
  // The position also decides how long a waiter sleeps, and on etcd how long its ticket lasts.
  const bool needs_position =
      seems_over_limit(contender) || (is_far_back(contender) && place.lacks_position());
  const bool counts_again =
      needs_position || (contender.setup().waiting_max && !place.has_ticket());
  if (keeps_ticket(contender)) {
    // The reply to a post has the ticket's position.
    const bool is_new = !place.has_ticket();
    const auto refresh = place.keep_ticket(step.now);
    if (is_new && contender.rank() > 0) {  // Its latest attempt has listed the tickets.
      turns_.on_listed(contender, step.now);
    }
    post(step, attempts, contender, history, refresh || !needs_position ? refresh : place.repeat());
  }
  sleeps_ = is_far_back(contender);
  Nanoseconds wait = poll_interval(contender, record);
  // A client that waits only for its turn, or for the end of a freeze, does not evict any holder.
  if (takeover && !sleeps_ && contender.is_blocked_by(record)) {
    wait = std::min(wait, *takeover);
  }
  if (counts_again) {
    wait = std::min(wait, 4 * attempts.round_trip());
  }
  wait = std::max(wait, kShortestPoll);
  attempts.pause(wait + attempts.draw_jitter(wait / 4), step.now);
  // All waiters ahead may be dead, and then no server will wake this one.
  if (const auto left = sleeps_ ? stall_.time_left(step.now) : std::nullopt) {
    const Nanoseconds poll = std::max(contender.setup().poll_max, contender.setup().poll_min);
    const Nanoseconds blocked =
        contender.is_blocked_by(record) ? takeover.value_or(kLongestSleep) : Nanoseconds(0);
    attempts.shorten_pause(std::max({*left, blocked, poll}) + attempts.draw_jitter(poll), step.now);
  }
}

Nanoseconds Waiter::poll_interval(const Contender& contender, const Record& record) const {
  const SessionSetup& setup = contender.setup();
  const std::size_t ahead = is_queued(contender) ? contender.rank() : 0;
  if (is_far_back(contender)) {
    const Nanoseconds sleep = std::min(
        kLongestSleep, kSleepPerPosition * static_cast<std::int64_t>(std::max(ahead, kQueueHead)));
    return std::max(sleep, setup.poll_min);
  }
  Nanoseconds wait = setup.poll_max;
  for (const Holder& holder : record.holders) {
    wait = std::min(wait, poll_period(holder.terms));
  }
  if (contender.polls_in_turn()) {
    wait = turns_.interval(contender, wait);
  }
  wait *= static_cast<std::int64_t>(1 + ahead / kPositionsPerPoll);
  return contender.place().longest_pause(std::max(wait, setup.poll_min));
}

bool Waiter::wait_for_turn(SessionStep& step, Attempts& attempts, Contender& contender,
                           GrantHistory& history) {
  const Nanoseconds left = time_to_turn(step.now, attempts, contender);
  if (left.count() <= 0) {
    return false;
  }
  PlaceInLine& place = contender.place();
  post(step, attempts, contender, history, place.keep_ticket(step.now));
  attempts.pause(std::min(left, place.longest_pause(contender.setup().poll_max)), step.now);
  return true;
}

// A client that was handed the lock but cannot use that lease blocks all others, so it goes first.
Nanoseconds Waiter::time_to_turn(Instant now, const Attempts& attempts,
                                 const Contender& contender) {
  if (!is_queued(contender) || contender.is_listed()) {
    return Nanoseconds(0);
  }
  free_since_ = free_since_.value_or(now);
  return delay_of_rank(attempts, contender) - elapsed_for_observer(*free_since_, now);
}

void Waiter::on_reply(SessionStep& step, Attempts& attempts, Contender& contender,
                      GrantHistory& history, const ReceivedReply& reply) {
  PlaceInLine& place = contender.place();
  const bool has_failed = reply.answer() == nullptr;
  if (!has_failed && is_queued(contender) && !contender.is_listed()) {
    post(step, attempts, contender, history,
         place.bypass_kept_out(contender.view().record(), contender.wall_time(), step.now));
  }
  if (!sleeps_) {
    return;
  }
  const Nanoseconds poll_max = contender.setup().poll_max;
  if (!is_far_back(contender)) {
    // A waiter that reaches the head refreshes its ticket immediately, because the lease of a
    // handover counts from that refresh.
    sleeps_ = false;
    post(step, attempts, contender, history, place.keep_ticket(step.now));
    attempts.shorten_pause(place.longest_pause(poll_max), step.now);
  } else if (has_failed && last_post_ && last_post_->attempt == reply.attempt) {
    last_post_->failed.set(reply.server);
    if (last_post_->is_hopeless()) {
      attempts.shorten_pause(poll_max, step.now);
    }
  }
}

void Waiter::on_notification(Instant now, Attempts& attempts, const Contender& contender) {
  if (sleeps_ || !attempts.is_paused() || contender.is_blocked_by(contender.view().record())) {
    return;
  }
  // A successor needs no read if the other servers' notifications arrive in time.
  const Nanoseconds left = contender.is_listed()
                               ? 4 * std::max(attempts.round_trip(), kShortestPoll)
                               : std::max(time_to_turn(now, attempts, contender), Nanoseconds(0));
  attempts.shorten_pause(left, now);
}

void Waiter::on_connected(SessionStep& step, Attempts& attempts, const Contender& contender,
                          std::size_t server) const {
  if (const auto ticket = keeps_ticket(contender) ? contender.place().repeat() : std::nullopt) {
    attempts.send_to(step, server, *ticket);
  }
  if (!sleeps_) {
    attempts.shorten_pause({}, step.now);  // The pause may have followed an outage.
  }
}

void Waiter::follow() {
  stall_ = {};
  turns_ = {};
  free_since_.reset();
  sleeps_ = false;
}

}  // namespace dexlock::phases
