#include "client/engine/server_connection.hpp"

#include <algorithm>
#include <utility>

#include "base/backoff.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kFirstRetry{200};
constexpr std::uint32_t kRetryDoublings = 7;
// Connecting to a native server is cheap, and in a rolling restart it is needed again very soon.
constexpr std::chrono::milliseconds kLongestSocketRetry{1000};
// An overdue link gets at least this long. The time doubles whenever it was not enough.
constexpr std::chrono::seconds kOverdueWait{60};
constexpr std::uint32_t kOverdueDoublings = 6;
constexpr std::chrono::seconds kSecondChancePeriod{10};
// ssh gives up on a silent server after 10 s, and reports that like any other failure.
constexpr std::chrono::seconds kFailureByTimeout{9};
// Even in a hurry, a handshake gets this long. Unfinished logins are a burden for a server, and TCP
// repeats a lost connection request after 1 and 3 seconds by itself.
constexpr std::chrono::seconds kShortestHandshakeLimit{1};
constexpr std::chrono::seconds kShortestLoginLimit{4};
constexpr int kRepliesPerHandshakeMax = 12;
// Without a deadline, an attempt next to an overdue one gets this long before it is replaced.
constexpr std::chrono::seconds kFurtherAttemptLimit{10};

}  // namespace

ServerConnection::ServerConnection(ConnectionSettings& settings, std::size_t index,
                                   Handlers handlers)
    : settings_(settings),
      index_(index),
      handlers_(std::move(handlers)),
      call_delay_(std::make_shared<ReplyDelay>(settings.assumed_delay)) {
  state_.shown = settings.config.servers[index].shown;
  state_.link = make_current_link();
}

std::unique_ptr<Link> ServerConnection::make_current_link() {
  const std::uint64_t id = state_.link_id = ++links_made_;
  Link::Handlers handlers{.call_delay = call_delay_, .is_needed = handlers_.is_needed};
  handlers.on_greeting = [this, id](const LinkGreeting& greeting) {
    state_.is_reused = state_.link->is_reused();
    state_.link_id == id ? handlers_.on_greeting(greeting) : bring_back(id, greeting);
  };
  handlers.on_down = [this, id](Error why) { on_link_down(id, std::move(why)); };
  handlers.on_stalled = [this, id] {
    if (state_.link_id == id && state_.opening && !state_.connected) {
      is_stalled_ = true;
      reopen_.set_after({});
    }
  };
  handlers.time_left = [this] {
    const auto wait = settings_.wait_ends - settings_.runtime.steady_now();
    return Link::TimeLeft{.of_holder = time_left(),
                          .of_waiter = wait.count() > 0 ? wait : SteadyTime::duration::max()};
  };
  handlers.is_second_attempt = [this] { return overdue_attempt_.link != nullptr; };
  handlers.purpose = [this] { return settings_.purpose.value_or(ConnectionPurpose()); };
  handlers.longest_wait = [this] { return settings_.longest_lease / 4; };
  if (handlers_.on_silent) {
    handlers.on_silent = [this, id](Error why) {
      // If the store is only slow, it pays for every abandoned login. The link reports again later.
      const bool is_too_early =
          !state_.connected && overdue_attempt_.link && !capabilities().reconnects_cheaply &&
          time_left() == SteadyTime::duration::max() &&
          settings_.runtime.steady_now() < state_.opened + kFurtherAttemptLimit;
      if (state_.link_id == id && !is_too_early) {
        handlers_.on_silent(std::move(why));
      }
    };
  }
  return settings_.runtime.make_link(settings_.config, index_, std::move(handlers),
                                     {.keeper = settings_.keeper,
                                      .link_state = settings_.link_state,
                                      .looks = !settings_.creates_stores,
                                      .must_exist = settings_.must_exist,
                                      .shared = &settings_.shared_by_links,
                                      .may_share_login = true});
}

void ServerConnection::on_link_down(std::uint64_t link_id, Error why) {
  const bool is_current = state_.link_id == link_id;
  if (is_current && !state_.connected &&
      (is_quick_error(settings_.runtime.steady_now() - state_.opened, {}) ||
       state_.link->was_reset()) &&
      take_second_chance(why)) {
    state_.link->close();
    state_.retry_cause = std::move(why);
    is_stalled_ = false;
    reopen_.set_after({});
    return;
  }
  // A slow server also refuses slowly, so only the overdue attempt ever learns the reason.
  const bool counts = is_current || (!state_.connected && must_correct(why.code));
  close_overdue(link_id);
  if (counts) {
    handlers_.on_down(std::move(why));
  }
}

bool ServerConnection::take_second_chance(const Error& why) {
  const SteadyTime now = settings_.runtime.steady_now();
  const bool may_pass =
      why.code == Errc::no_quorum || why.code == Errc::io || why.code == Errc::store_busy;
  if (!may_pass || capabilities().is_local || state_.down || now < next_second_chance_) {
    return false;
  }
  next_second_chance_ = now + kSecondChancePeriod;
  return true;
}

void ServerConnection::reconnect() {
  disconnect();
  state_.opening = true;
  state_.opened = settings_.runtime.steady_now();
  state_.greeting_due = state_.opened + kGreetingLimit;
  reopen_.set_after({});
}

// The attempt keeps its start and its deadline.
void ServerConnection::reopen() {
  if (std::exchange(is_stalled_, false)) {
    set_aside(false, [] {});
  }
  state_.link->close();
  open_link();
}

void ServerConnection::open_link() {
  state_.link->open();
  if (!settings_.first_lock.empty()) {
    state_.link->prepare_for_lease(settings_.first_lock);
  }
}

SteadyTime::duration ServerConnection::time_left() const {
  const auto left = settings_.needed_by - settings_.runtime.steady_now();
  return left.count() > 0 ? left : SteadyTime::duration::max();
}

void ServerConnection::hurry(SteadyTime::duration delay) {
  known_delay_ = delay;
  meet_deadline();
}

void ServerConnection::meet_deadline() {
  if (time_left() == SteadyTime::duration::max() || state_.connected || capabilities().is_local) {
    return;
  }
  const auto pause = hurried_pause(time_left());
  if (state_.opening) {
    // If the logins are only slow, a third one would add to the server's load.
    const bool is_costly = overdue_attempt_.link && !capabilities().reconnects_cheaply;
    if (is_costly && usual_handshake_.count() == 0) {
      return;
    }
    const auto least = is_costly ? kShortestLoginLimit : kShortestHandshakeLimit;
    const auto limit =
        std::max<SteadyTime::duration>({pause, least, ReplyDelay::kTolerance * usual_handshake_,
                                        kRepliesPerHandshakeMax * known_delay_});
    state_.greeting_due = std::min(state_.greeting_due, state_.opened + limit);
  } else {
    state_.next_attempt = std::min(state_.next_attempt, state_.opened + pause);
  }
}

void ServerConnection::open() {
  reopen_.cancel();
  state_.greeted_after.reset();
  state_.opening = true;
  state_.opened = settings_.runtime.steady_now();
  // An overdue attempt stays open, so an earlier delay need not postpone the next attempt.
  state_.greeting_due = state_.opened + ReplyDelay(settings_.assumed_delay).limit(kGreetingLimit);
  meet_deadline();
  open_link();
}

void ServerConnection::open_again_for(SteadyTime::duration limit) {
  state_.link->close();
  open();
  state_.greeting_due = state_.opened + limit;
}

void ServerConnection::disconnect() {
  reopen_.cancel();
  is_stalled_ = false;
  state_.connected = false;
  state_.opening = false;
  ++state_.disconnects;
  handlers_.on_link_closed(state_.link_id);
  state_.link->close();
  handlers_.on_disconnect();
}

void ServerConnection::note_greeting(const LinkGreeting& greeting) {
  if (greeting.identity.active) {  // Otherwise, it may be waiting for a write that forms the group.
    close_overdue(overdue_attempt_.id);
  }
  if (state_.greeting && (state_.greeting->boot != greeting.boot ||
                          state_.greeting->identity.incarnation != greeting.identity.incarnation)) {
    close_overdue();
  }
  reopen_.cancel();
  is_stalled_ = false;
  if (!state_.connected || !state_.greeted_after) {  // A second handshake can come much later.
    state_.greeted_after = usual_handshake_ = settings_.runtime.steady_now() - state_.opened;
  }
  state_.retry_cause.reset();
  state_.connected = true;
  state_.opening = false;
  failures_in_a_row_ = 0;
  state_.greeting = greeting;
  state_.down.reset();
}

void ServerConnection::note_failure(Error why) {
  const bool is_cheap = capabilities().reconnects_cheaply && !must_correct(why.code);
  const auto pause = std::min(is_cheap ? kLongestSocketRetry : kLongestRetry,
                              doubled(kFirstRetry, failures_in_a_row_, kRetryDoublings));
  ++failures_in_a_row_;
  state_.failed_at = settings_.runtime.steady_now();
  state_.next_attempt = state_.failed_at + pause;
  state_.has_timed_out = !state_.greeted_after && !must_correct(why.code) &&
                         state_.failed_at - state_.opened >= kFailureByTimeout;
  state_.down = std::move(why);
  meet_deadline();
}

void ServerConnection::use_new_address() {
  state_.shown = settings_.config.servers[index_].shown;
  state_.greeting.reset();
  state_.down.reset();
  failures_in_a_row_ = 0;
  close_overdue();
  closed_links_.push_back(std::exchange(state_.link, make_current_link()));
}

// The oldest overdue link is kept, because it is the first that a slow server will answer.
void ServerConnection::set_aside(bool has_taken_requests, const std::function<void()>& before) {
  const SteadyTime now = settings_.runtime.steady_now();
  OverdueLink& place = has_taken_requests ? overdue_connection_ : overdue_attempt_;
  if (capabilities().is_local || !state_.link->on_overdue() ||
      (place.link && now < place.keep_until)) {
    return;
  }
  const std::uint32_t predecessors = place.link ? place.predecessors + 1 : 0;
  const auto wait = std::max<SteadyTime::duration>(
      doubled(kOverdueWait, predecessors, kOverdueDoublings), settings_.longest_lease / 3);
  close_overdue(place.id);
  before();
  place = {std::move(state_.link), state_.link_id, state_.opened, now + wait, predecessors};
  state_.link = make_current_link();
}

void ServerConnection::bring_back(std::uint64_t link_id, const LinkGreeting& greeting) {
  const bool is_attempt = overdue_attempt_.id == link_id;
  OverdueLink& place = is_attempt ? overdue_attempt_ : overdue_connection_;
  if (place.id != link_id || state_.connected || !handlers_.may_bring_back()) {
    close_overdue(link_id);
    return;
  }
  disconnect();
  closed_links_.push_back(std::exchange(state_.link, std::move(place.link)));
  state_.link_id = link_id;
  // The age of a connection that was already in use is not the time of a handshake.
  state_.opened = is_attempt ? place.opened : settings_.runtime.steady_now();
  state_.is_reused = false;
  place = {};
  handlers_.on_greeting(greeting);
}

void ServerConnection::close_overdue(std::uint64_t link_id) {
  for (OverdueLink* place : {&overdue_connection_, &overdue_attempt_}) {
    if (place->link && place->id == link_id) {
      place->link->close();
      closed_links_.push_back(std::exchange(*place, {}).link);
      handlers_.on_link_closed(link_id);
    }
  }
}

void ServerConnection::close_overdue() {
  close_overdue(overdue_connection_.id);
  close_overdue(overdue_attempt_.id);
}

bool ServerConnection::may_still_answer() const {
  const auto is_awaited = [now = settings_.runtime.steady_now()](const OverdueLink& overdue) {
    return overdue.link && now < overdue.keep_until;
  };
  return state_.connected || (state_.opening && !state_.down) || is_awaited(overdue_connection_) ||
         is_awaited(overdue_attempt_);
}

}  // namespace dexlock
