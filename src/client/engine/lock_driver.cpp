#include "client/engine/lock_driver.hpp"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "base/invariant.hpp"
#include "client/engine/semaphore_room.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/paxos/choose.hpp"

namespace dexlock {
namespace {

// A waiter on local stores only may look often: a look is a memory read. Elsewhere it is a message,
// and where all servers push it is needed for what is not told only: that a holder is dead.
constexpr std::chrono::milliseconds kLocalPoll{20};
constexpr std::chrono::milliseconds kRemotePoll{100};
constexpr std::chrono::milliseconds kPushedPoll{500};

constexpr std::chrono::milliseconds kPostponementPerPosition{10};
constexpr std::chrono::milliseconds kLongestPostponement{4000};

SessionSetup setup_for(const Cluster& cluster, const LockDriverOptions& options) {
  INVARIANT(cluster.group().has_value());
  SessionSetup setup = options.setup;
  setup.servers = cluster.size();
  setup.epoch = cluster.group()->epoch;
  setup.group = cluster.group()->id;
  setup.proposer = cluster.runtime().new_proposer_id();
  setup.seed = cluster.runtime().random_number();
  setup.drift_ppm = setup.terms.drift_ppm = cluster.runtime().drift_ppm();
  setup.fast_ballots = cluster.config().fast_ballots;
  setup.holders_max = std::min(setup.holders_max, holders_max_of(cluster.config()));
  setup.who = who_within_share(std::move(setup.who), setup.claim, setup.terms);
  for (const ServerEntry& entry : cluster.config().servers) {
    const Capabilities& server = entry.capabilities;
    setup.terms.claim = std::max(setup.terms.claim, std::min(setup.terms.lease, server.min_claim));
  }
  if (cluster.servers().lacks_queue()) {
    setup.queues = false;
    setup.step = {};
  } else {
    setup.poll_max = cluster.servers().is_local() ? kLocalPoll
                     : cluster.servers().pushes() ? kPushedPoll
                                                  : kRemotePoll;
  }
  if (const auto& seen = options.seen;
      seen && seen->group == setup.group && !cluster.servers().capabilities(0).detects_rollback) {
    setup.known_token = seen->token.token;
    // A fast ballot would count the tokens up until they pass for new ones.
    setup.fast_ballots = setup.fast_ballots && !seen->token.forgotten;
  }
  return setup;
}

}  // namespace

LockDriver::LockDriver(Cluster& cluster, const LockDriverOptions& options, Handlers handlers)
    : cluster_(cluster),
      name_(options.name),
      client_(options.setup.claim.client),
      lease_(options.setup.terms.lease),
      remembered_(options.seen),
      listens_(options.setup.listens),
      handlers_(std::move(handlers)),
      session_(setup_for(cluster, options)),
      timer_(cluster.runtime(), [this] { on_timer(); }) {
  if (remembered_ && remembered_->group != cluster.group()->id) {
    remembered_.reset();
  }
  if (remembered_) {
    if (cluster.group()->epoch == Epoch{1}) {  // the rounds of each epoch begin anew
      session_.start_above(remembered_->round);
    }
    for (const TicketSighting& ticket : remembered_->tickets) {
      session_.recall(ticket);
    }
    // A server that has missed a grant may reply before the servers that know of it are connected.
    for (const auto& sight : remembered_->sights) {
      session_.observe(sight.grant);
    }
  }
  for (std::size_t server = 0; server < cluster_.size(); ++server) {
    recall(server);
  }
  ask_anew();
  cluster_.enter(*this);
}

LockDriver::~LockDriver() {
  cluster_.leave(*this);
  cluster_.unwatch(name_, client_);
}

WallTime wall_time_of(const Runtime& runtime) {
  const auto now = std::chrono::floor<WallTime>(runtime.wall_now().time_since_epoch());
  return std::clamp(now, WallTime(0), kWallTimeMax);
}

Instant LockDriver::input_time(bool may_queue) {
  session_.set_wall_time(wall_time_of(cluster_.runtime()));
  if (const auto holders = cluster_.load().holders_that_can_renew(lease_)) {
    session_.set_holders_max(std::min(*holders, kHoldersMax));
  }
  if (may_queue && session_.in_line()) {
    session_.set_reply_delay(cluster_.load().handover_delay());
  }
  return now_();
}

void LockDriver::ask_anew() {
  asker_ = std::make_shared<const Requester>(
      name_, alive_.only([this](std::size_t server, AttemptId attempt, const Reply& reply) {
        const auto alive = alive_.watch();
        const auto* answer = std::get_if<Answer>(&reply);
        const bool may_queue = answer == nullptr || answer->verdict != Verdict::accepted;
        carry_out(session_.on_reply(server, attempt, reply, input_time(may_queue)));
        if (*alive && handlers_.on_fault && std::holds_alternative<Fault>(reply)) {
          handlers_.on_fault();
        }
      }),
      lease_);
}

void LockDriver::on_new_members() {
  alive_.forget();
  ask_anew();
  carry_out(session_.follow(cluster_.size(), cluster_.group()->epoch, input_time()));
}

void LockDriver::on_connected(std::size_t server) {
  carry_out(cluster_.servers().lacks_queue() ? session_.disable_queue() : SessionOutput());
  carry_out(session_.on_connected(server, input_time()));
}

void LockDriver::acquire(Patience patience) {
  wants_news_ = listens_ || patience == Patience::wait;
  session_.set_reply_jitter(cluster_.load().reply_jitter());
  carry_out(session_.acquire(patience, input_time(), cluster_.load().suits_fast_ballot()));
}

bool LockDriver::request_last_try() {
  const bool tries = session_.request_last_try(input_time());
  schedule_timer();
  return tries;
}

void LockDriver::set_paused(bool paused) {
  is_paused_ = paused;
  schedule_timer();
}

void LockDriver::release() {
  wants_news_ = false;
  carry_out(session_.release(input_time()));
}

void LockDriver::finish() {
  wants_news_ = false;
  const auto since_1970 = cluster_.runtime().wall_now().time_since_epoch();
  const auto at = std::chrono::duration_cast<std::chrono::milliseconds>(since_1970).count();
  carry_out(session_.finish(static_cast<std::uint64_t>(at), input_time()));
}

// Most locks are free, so only who has to wait or listens asks to be told of changes. The servers
// answer with how the lock is now: nothing is missed in between.
void LockDriver::watch() {
  if (std::exchange(wants_news_, false)) {
    cluster_.watch(name_, client_, [this](std::size_t server, const Answer& news) {
      carry_out(session_.on_news(server, news, input_time()));
    });
  }
}

void LockDriver::recall(std::size_t server) {
  const auto& greeting = cluster_.servers()[server].state.greeting;
  if (!remembered_ || !greeting) {
    return;
  }
  for (const auto& [grant, incarnation, sighting] : remembered_->sights) {
    if (incarnation == greeting->identity.incarnation) {
      session_.recall(grant, server, sighting);
    }
  }
}

// The replies arrived before now, so this observation begins later than it could.
void LockDriver::observe_own_hold() {
  const Instant now = now_();
  for (std::size_t server = 0; server < session_.states().size(); ++server) {
    const auto& state = session_.states()[server];
    if (const Holder* mine = state ? record_of(*state).find(client_) : nullptr) {
      const std::uint32_t beat =
          state->beats.contains(mine->token) ? state->beats.at(mine->token) : 0;
      session_.recall({mine->token, mine->op}, server, {beat, state->boot, now});
    }
  }
}

bool LockDriver::awaits_witness(const Record& record) const {
  std::vector<std::string> greeted;
  std::vector<std::size_t> awaited;
  for (std::size_t server = 0; server < cluster_.size(); ++server) {
    if (const auto& greeting = cluster_.servers()[server].state.greeting) {
      greeted.push_back(greeting->identity.incarnation);
    } else if (!cluster_.view(server, name_).down) {
      awaited.push_back(server);
    }
  }
  const auto is_dead = [&](const Holder& holder) {
    const auto known = session_.observers().find(GrantId{holder.token, holder.op});
    if (known == session_.observers().end()) {
      return false;
    }
    Observer observer = known->second;
    auto next = awaited.begin();  // which of them is which does not matter here
    for (const auto& [grant, incarnation, sighting] : remembered_->sights) {
      if (next != awaited.end() && grant == known->first &&
          std::ranges::find(greeted, incarnation) == greeted.end()) {
        observer.recall(*next++, sighting);
      }
    }
    const Nanoseconds whole = observation_time(holder.terms, true, cluster_.runtime().drift_ppm());
    return observer.ready({.claimed = whole, .unclaimed = whole}, now_()).has_value();
  };
  return remembered_ && !awaited.empty() && std::ranges::any_of(record.holders, is_dead);
}

bool LockDriver::has_had_access() const {
  return asker_->access != Requester::Access::denied &&
         std::ranges::any_of(session_.states(), [](const auto& one) { return one.has_value(); });
}

SeenLock LockDriver::seen() const {
  SeenLock seen{.group = cluster_.group()->id,
                .round = session_.round_seen(),
                .tickets = session_.tickets_seen()};
  const FencingToken shown = cluster_.servers().capabilities(0).detects_rollback
                                 ? FencingToken{}
                                 : session_.highest_token();
  seen.token = {.group = seen.group, .token = shown};
  if (remembered_ && remembered_->token.token > shown) {
    seen.token = remembered_->token;
    seen.token.forgotten = seen.token.forgotten || set_back_;
  }
  seen.token.round = seen.round;
  if (session_.observers().empty()) {
    return seen;
  }
  std::vector<IdText> greeted;
  for (std::size_t server = 0; server < cluster_.size(); ++server) {
    const auto& greeting = cluster_.servers()[server].state.greeting;
    if (!greeting) {
      continue;
    }
    greeted.emplace_back(greeting->identity.incarnation);
    for (const auto& [grant, observer] : session_.observers()) {
      if (const auto& sighting = observer.sightings()[server]) {
        seen.sights.push_back({grant, greeted.back(), *sighting});
      }
    }
  }
  if (remembered_) {  // of servers that did not greet this time nothing new is known
    const auto is_silent = [&](const auto& known) {
      return std::ranges::find(greeted, IdText(known.incarnation)) == greeted.end();
    };
    std::ranges::copy_if(remembered_->sights, std::back_inserter(seen.sights),
                         [&](const auto& sight) {
                           return session_.observers().contains(sight.grant) && is_silent(sight);
                         });
  }
  // Servers that have not replied yet would otherwise keep the observation of a former holder.
  const State* chosen = seen.sights.empty() ? nullptr : surely_chosen(session_.states());
  if (chosen != nullptr && record_of(*chosen).is_free() && record_of(*chosen).last) {
    std::erase_if(seen.sights, [&](const SeenLock::Sight& sight) {
      return sight.grant.token == record_of(*chosen).last->token;
    });
  }
  return seen;
}

void LockDriver::carry_out(const SessionOutput& output) {
  if (output.save && handlers_.save && !handlers_.save(session_.saved())) {
    return;
  }
  for (const Send& send : output.sends) {
    cluster_.request(asker_, send);
  }
  schedule_timer();
  if (output.events.empty()) {
    return;
  }
  for (const auto alive = alive_.watch(); const Event& event : output.events) {
    const auto* closed = std::get_if<Closed>(&event);
    if (std::holds_alternative<Released>(event)) {  // The lease may exist for much longer.
      cluster_.unwatch(name_, client_);
    }
    set_back_ = set_back_ || (closed != nullptr && closed->declined == Declined::set_back);
    if (std::holds_alternative<Granted>(event) && !listens_) {
      wants_news_ = false;
    } else {
      watch();
    }
    handlers_.on_event(event);  // may end this driver
    if (!*alive) {
      return;
    }
  }
}

void LockDriver::schedule_timer() {
  const auto at = session_.wake_at();
  if (!at || is_paused_) {
    timer_.cancel();
    return;
  }
  // A holder always sets its timer again, because a suspend makes the timer late.
  if (std::exchange(wakes_at_, *at) == *at && timer_.is_linked() && !session_.lease_deadline()) {
    return;
  }
  // The timer's clock stands still in suspend: whoever relies on a lease reads the clock before
  // acting.
  const Nanoseconds left = std::max(*at - now_().boot, Nanoseconds(0));
  timer_.set(cluster_.runtime().steady_now() + left);
}

void LockDriver::on_timer() {
  // An attempt has up to three round trips, and any one of them may need its whole limit.
  session_.set_attempt_limit(cluster_.load().request_limit() + 2 * cluster_.load().reply_delay());
  if (!session_.waits_for_fast_quorum()) {  // A late server is no sign of another holder.
    watch();
  }
  if (!postpone_poll()) {
    carry_out(session_.on_wake(input_time()));
  }
}

// Many waiters could otherwise fill the backlog faster than the servers empty it, and the releases
// of this process would expire in it. The waiters near the head try again soonest. A poll also
// refreshes the ticket, so it becomes urgent after a quarter of the ticket's shortest lifetime, and
// then waits only while the backlog is long.
bool LockDriver::postpone_poll() {
  const std::optional<SteadyTime> urgent_at = std::exchange(poll_urgent_at_, std::nullopt);
  if (!session_.in_line() || cluster_.load().has_room() || session_.rank() < kQueueHead) {
    return false;
  }
  const SteadyTime now = cluster_.runtime().steady_now();
  if (urgent_at && now >= *urgent_at && cluster_.load().has_short_backlog()) {
    return false;
  }
  const auto lease = std::chrono::floor<std::chrono::milliseconds>(lease_);
  poll_urgent_at_ = urgent_at.value_or(now + claim_lease(lease) / 2);
  const auto position = static_cast<std::int64_t>(session_.rank());
  const SteadyTime next = now + std::min(position * kPostponementPerPosition, kLongestPostponement);
  timer_.set(now < *poll_urgent_at_ ? std::min(next, *poll_urgent_at_) : next);
  wakes_at_ = {};  // The next reply or notification sets the timer again.
  return true;
}

}  // namespace dexlock
