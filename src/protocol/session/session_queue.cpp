// How a session waits in line: when its turn comes, how it inherits the lock, and how it passes the
// lock on.
#include <algorithm>
#include <utility>

#include "protocol/paxos/choose.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/session/session.hpp"

namespace dexlock {
namespace {

// Who is not next acts only when all before it should have acted: so long for each.
constexpr Nanoseconds kShortestTurn = std::chrono::milliseconds(100);
constexpr std::size_t kRanksMax = 8;

// A waiter that is far back is notified when it reaches the head. It polls only to report its
// position, and in case a notification is lost. The interval grows with the position, so all the
// waiters together send few requests.
constexpr Nanoseconds kSleepPerPosition = std::chrono::milliseconds(100);
constexpr Nanoseconds kLongestSleep = std::chrono::seconds(20);
// Without notifications, each group of this many positions adds one interval between polls.
constexpr std::size_t kPositionsPerPoll = 4;

// One write makes the removals of all waiters that have left final. A waiter that was far back
// therefore pauses before it writes, and adds up to a round trip for each position.
constexpr Nanoseconds kShortestLeavingStep = std::chrono::milliseconds(1);
constexpr Nanoseconds kShortestLeavingPause = std::chrono::milliseconds(50);
constexpr Nanoseconds kLongestLeavingPause = std::chrono::milliseconds(200);
constexpr std::uint32_t kLeavingPausesMax = 3;

}  // namespace

bool Session::in_line() const {
  const auto* acquiring = std::get_if<Acquiring>(&task_);
  return setup_.queues && acquiring != nullptr && acquiring->patience == Patience::wait;
}

// Once a ticket has left the record may list this client, also after a release.
void Session::post(SessionOutput& output, const std::optional<Post>& post) {
  if (!post) {
    return;
  }
  if (!post->remove) {
    listed_ = Listed::for_good;
    output.save = true;
    if (auto* acquiring = std::get_if<Acquiring>(&task_)) {
      acquiring->posting.emplace(side_attempt_, setup_.servers);
    }
  }
  send_all(output, side_attempt_++, *post);
}

bool Session::is_far_back() const {
  return in_line() && place_.is_behind_head() && !has_reservation() &&
         view_.record().find(setup_.claim.client) == nullptr;
}

Nanoseconds Session::time_to_next_look(const Record& record) const {
  const std::size_t ahead = in_line() ? rank() : 0;
  if (is_far_back()) {
    Nanoseconds sleep = std::min(
        kLongestSleep, kSleepPerPosition * static_cast<std::int64_t>(std::max(ahead, kQueueHead)));
    // If the whole head has expired, the next waiters may be dead too, and nobody else is awake.
    if (const auto expired = place_.left_behind(); expired.size() >= kQueueHead) {
      sleep = std::min<Nanoseconds>(sleep, expired.front().ttl + setup_.poll_max);
    }
    return std::max(sleep, setup_.poll_min);
  }
  Nanoseconds wait = setup_.poll_max;
  for (const Holder& holder : record.holders) {
    wait = std::min(wait, poll_period(holder.terms));
  }
  wait *= static_cast<std::int64_t>(1 + ahead / kPositionsPerPoll);
  return place_.longest_pause(std::max(wait, setup_.poll_min));
}

void Session::look_within(Nanoseconds limit, Instant now) {
  if (pause_until_ && now.boot + limit < *pause_until_) {
    pause(limit, now);
  }
}

// A sleeping waiter that reaches the head refreshes its ticket immediately, because the lease of
// a handover counts from that refresh.
void Session::check_sleep(SessionOutput& output, std::size_t server, AttemptId attempt,
                          bool answered, Instant now) {
  if (answered && in_line() && view_.record().find(setup_.claim.client) == nullptr) {
    post(output, place_.bypass_kept_out(view_.record(), wall_time_, now));
  }
  auto* acquiring = std::get_if<Acquiring>(&task_);
  if (acquiring == nullptr || !acquiring->sleeps) {
    return;
  }
  if (!is_far_back()) {
    acquiring->sleeps = false;
    post(output, place_.keep_ticket(now));
    look_within(place_.longest_pause(setup_.poll_max), now);
  } else if (auto& posting = acquiring->posting;
             !answered && posting && posting->attempt == attempt) {
    posting->failed.set(server);
    if (posting->is_hopeless()) {
      look_within(setup_.poll_max, now);
    }
  }
}

SessionOutput Session::on_connected(std::size_t server, Instant now) {
  SessionOutput output;
  if (const auto ticket = in_line() ? place_.repeat() : std::nullopt) {
    output.sends.push_back(Send{server, side_attempt_++, *ticket});
  }
  const auto* acquiring = std::get_if<Acquiring>(&task_);
  if (acquiring == nullptr || !acquiring->sleeps) {
    look_within({}, now);  // The pause may have followed an attempt without a majority.
  }
  return output;
}

SessionOutput Session::disable_queue() {
  SessionOutput output;
  if (std::exchange(setup_.queues, false)) {
    post(output, place_.disable());
  }
  return output;
}

void Session::sweep_queue(SessionOutput& output) {
  constexpr std::size_t kSweepers = 3;  // those next in line, so that not all do the same
  if (!in_line() || is_far_back() || rank() < kSweepers) {
    for (const Ticket& left : place_.left_behind()) {
      post(output, Post{.ticket = left, .remove = true});
    }
  }
}

bool Session::is_leaving_queue() const {
  const auto* releasing = std::get_if<Releasing>(&task_);
  return setup_.queues && releasing != nullptr && releasing->removal;
}

// With `awaits_replies`, on_ticket_withdrawn() follows.
void Session::send_removal(SessionOutput& output, bool awaits_replies, Instant now) {
  if (awaits_replies) {
    look_.emplace(side_attempt_, setup_.servers);
    attempt_started_ = now.boot;
  }
  post(output, std::get<Releasing>(task_).removal->post());
}

// The removal may have been lost together with the last attempt, so each attempt repeats it.
void Session::continue_release(SessionOutput& output, Instant now) {
  if (is_leaving_queue() && has_left_without_write()) {  // A notification has shown the write.
    on_ticket_withdrawn(output, now);
    return;
  }
  if (is_leaving_queue()) {
    send_removal(output, std::get<Releasing>(task_).slept_at.has_value(), now);
  }
  if (!look_) {
    start_release(output, now);
  }
}

void Session::on_ticket_withdrawn(SessionOutput& output, Instant now) {
  if (is_passed_over() || has_left_without_write()) {
    task_ = Nothing{};
    output.events.emplace_back(Released{});
    return;
  }
  auto& releasing = std::get<Releasing>(task_);
  const auto has_writer = [&](const std::optional<State>& state) {
    return state && releasing.removal->is_overtaken_in(*state);
  };
  if (!releasing.slept_at || view_.any_lists_me() || may_write_late_ ||
      releasing.checks >=
          (std::ranges::any_of(view_.states(), has_writer) ? kLeavingPausesMax : 1)) {
    start_release(output, now);
    return;
  }
  ++releasing.checks;
  const Nanoseconds longest =
      std::min(kLongestLeavingPause, std::max(round_trip_, kShortestLeavingStep) *
                                         static_cast<std::int64_t>(*releasing.slept_at));
  const Nanoseconds jitter(random_.below(static_cast<std::uint64_t>(longest.count()) + 1));
  pause(kShortestLeavingPause + jitter, now);
}

// A delayed write to a compare-and-swap store could still add the ticket, until the key changes.
bool Session::has_left_without_write() const {
  const auto& releasing = std::get<Releasing>(task_);
  const State* chosen = surely_chosen(view_.states());
  return releasing.slept_at && !may_write_late_ && !view_.any_lists_me() && chosen != nullptr &&
         releasing.removal->is_final_at(chosen->accepted);
}

Nanoseconds Session::delay_of_rank() const {
  if (!in_line()) {
    return Nanoseconds(0);
  }
  const Nanoseconds each = std::max(4 * round_trip_, kShortestTurn);
  return each * static_cast<std::int64_t>(std::min(rank(), kRanksMax));
}

// How much longer a free lock is left to those before this one. One that has been handed the lock
// by a ticket that it cannot rely on keeps nobody waiting for it.
Nanoseconds Session::turn(Instant now) {
  if (!in_line() || view_.record().find(setup_.claim.client) != nullptr) {
    return Nanoseconds(0);
  }
  auto& free_since = std::get<Acquiring>(task_).free_since;
  free_since = free_since.value_or(now);
  return delay_of_rank() - elapsed_for_observer(*free_since, now);
}

ReleaseSpec Session::release_spec(OpId op, std::vector<Ticket> waiting) const {
  return ReleaseSpec{.client = setup_.claim.client,
                     .token = std::nullopt,
                     .epoch = setup_.epoch,
                     .op = std::move(op),
                     .waiting = std::move(waiting),
                     .holders_max = setup_.holders_max,
                     .keep_unfenced = setup_.fences,
                     .done = done_,
                     .outcome = outcome_,
                     .outcome_token = token_,
                     .now = wall_time_};
}

// `change` gets the waiters that the servers show with their promises.
ChangeFunction Session::passing_on(OpId op, PassingChange change, Instant now) const {
  return [spec = release_spec(std::move(op), {}), departed = place_.departed(now),
          change = std::move(change)](const Record& base, const std::vector<Ticket>& queue) {
    ReleaseSpec with_waiters = spec;
    with_waiters.waiting = departed.waiting(base, queue);
    return change(base, with_waiters);
  };
}

// True if the lock was handed over to this client, which holds it from now on. A race decides how
// long:
//
//  1. This client reads its clock and sends refresh 7 of its ticket to all servers.
//  2. The holder is shown the ticket, and proposes a record that lists this client with refresh 7.
//  3. This client does not know of that record yet, and sends refresh 8.
//  4. Servers accept the record and show it to all. An observer begins to watch this client as a
//     holder then, which is after step 1 but may be before step 3. So the lease counts from step 1:
//     it is over before any observation is. A lease from step 3 could last longer.
//  5. One server shows this client the record. That proves nothing: another proposal may still
//     replace it. When a majority shows the record at one ballot, it is chosen.
//  6. If step 1 is long ago, the lease is nearly over, or this client has forgotten the refresh:
//     then it believes nothing, and its next look leads to a grant of its own.
bool Session::inherit(SessionOutput& output, Instant now) {
  const State* newest = in_line() && proposer_.idle() ? view_.newest() : nullptr;
  if (newest == nullptr || newest->copied || newest->accepted.fast != 0) {
    return false;
  }
  const Value record = newest->value;
  const Holder* mine = record->find(setup_.claim.client);
  if (mine == nullptr || !mine->ticket || mine->token <= setup_.known_token) {
    return false;
  }
  const auto count = [&](const auto& predicate) {
    return static_cast<std::size_t>(std::ranges::count_if(view_.states(), predicate));
  };
  const auto shows = [&](const std::optional<State>& state) {
    return state && state->accepted == newest->accepted && !state->copied;
  };
  const std::size_t quorum = majority(setup_.servers);
  const std::optional<Instant> sent = place_.sent(*mine->ticket);
  // A claim time that has grown is eight replies long, and the first renewal needs up to two.
  const bool has_grown = mine->terms.claim > setup_.terms.claim;
  const Nanoseconds spare = Nanoseconds(mine->terms.claim) / (has_grown ? 4 : 10);
  if (!sent || Belief(*sent, mine->terms.claim).remaining(now) <= spare || count(shows) < quorum) {
    return false;
  }
  const Ballot next{newest->accepted.epoch, newest->accepted.round + 1, setup_.proposer, 0};
  const bool promised = count([&](const std::optional<State>& state) {
                          return shows(state) && state->promised == next;
                        }) >= quorum;
  task_ = Nothing{};
  look_.reset();
  attempt_started_.reset();
  pause_until_.reset();
  token_ = mine->token;
  granted_at_ = newest->accepted;
  record_ = record;
  sticky_ = promised && setup_.sticky_promises ? std::optional(Sticky{next, record}) : std::nullopt;
  renewals_.begin(Belief(*sent, mine->terms.claim), mine->terms.lease);
  output.save = true;
  post(output, place_.drop_ticket());
  output.events.emplace_back(Granted{.token = token_, .inherited = true});
  renew(output, now);
  return true;
}

}  // namespace dexlock
