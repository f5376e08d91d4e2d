#include "client/engine/group_discovery.hpp"

#include <algorithm>
#include <utility>

#include "client/engine/exclusion_notice.hpp"

namespace dexlock {
namespace {

// However many callers are in a hurry, a server is not reconnected more often than this.
constexpr std::chrono::milliseconds kHurry{1000};
// A server that has left one epoch and has not begun the next is reconnected after this long.
constexpr std::chrono::milliseconds kBetweenEpochs{100};
// An address from the configuration gets at least this long to answer before it is replaced.
constexpr std::chrono::milliseconds kLastTryLeast{500};
constexpr std::chrono::milliseconds kRetirementWait{2000};
constexpr std::chrono::milliseconds kRetirementMargin{200};
constexpr std::chrono::milliseconds kRetirementPoll{10};

// A visit is a handshake and one step, so the witness's handshake shows how long it should take.
SteadyTime::duration retirement_wait(const ConnectionState& witness) {
  return std::min<SteadyTime::duration>(
      kRetirementMargin + 2 * witness.greeted_after.value_or(kRetirementWait), kRetirementWait);
}

}  // namespace

GroupDiscovery::GroupDiscovery(ServerList& servers, RequestContext& requests,
                               const ClusterOptions& options, Handlers handlers)
    : servers_(servers),
      requests_(requests),
      handlers_(std::move(handlers)),
      completion_(servers.runtime(), options.complete_change),
      former_members_(servers.runtime(), servers.config()),
      search_(
          servers, completion_, options.listed, options.known_epoch,
          [this](const ServerEntry& entry, const auto& store) { retire_if_former(entry, store); },
          [this](const MemberSearch::Found& found) { on_found(found); },
          [this] { on_search_settled(); }),
      retires_servers_(options.retires_servers),
      timer_(servers.runtime(), [this] { on_timer(); }) {
  make_servers();
}

void GroupDiscovery::make_servers() {
  for (GroupServer& server : servers_.servers_) {
    server.state.link->close();
    server.connection.close_overdue();
  }
  servers_.servers_.clear();
  for (std::size_t index = 0; index < servers_.config().servers.size(); ++index) {
    ServerConnection::Handlers handlers{
        .on_greeting = [this, index](const LinkGreeting& said) { on_greeting(index, said); },
        .on_silent = [this, index](Error why) { on_silence(index, std::move(why)); },
        .on_link_closed = [this, index](auto id) { servers_[index].requests.on_link_closed(id); },
        .may_bring_back = [this] { return !servers_.is_moving(); },
        .is_needed = [this, index] { return is_needed(index); }};
    handlers.on_down = [this, index](Error why) { on_link_failed(index, std::move(why)); };
    handlers.on_disconnect = [this, index] {
      servers_[index].is_announced = false;
      servers_[index].group_steps = 0;
      servers_[index].requests.on_disconnect(servers_.size() == 1);
    };
    servers_.servers_.emplace_back(servers_.settings_, requests_, static_cast<QueueOwner&>(*this),
                                   index, std::move(handlers));
  }
  search_.add_known_addresses(servers_.config().servers);
}

void GroupDiscovery::open() {
  for (GroupServer& server : servers_.servers_) {
    server.connection.open();
  }
  schedule_timer();
}

void GroupDiscovery::reconnect_now() {
  for (GroupServer& server : servers_.servers_) {
    if (const ConnectionState& state = server.state; !state.connected && !state.opening) {
      server.connection.reconnect_at(std::min(state.next_attempt, state.opened + kHurry));
    }
  }
  schedule_timer();
}

// The timer does the work, because many holders may call this at the same time, from any handler.
void GroupDiscovery::hurry(SteadyTime deadline) {
  const SteadyTime now = servers_.runtime().steady_now();
  SteadyTime& needed_by = servers_.settings_.needed_by;
  needed_by = needed_by > now ? std::min(needed_by, deadline) : deadline;
  is_hurry_due_ = true;
  wake_by(now);
}

void GroupDiscovery::note_wait(std::chrono::milliseconds wait) {
  const SteadyTime now = servers_.runtime().steady_now();
  const SteadyTime end = now + std::min<std::chrono::milliseconds>(wait, std::chrono::hours(1));
  SteadyTime& earliest = servers_.settings_.wait_ends;
  earliest = earliest > now ? std::min(earliest, end) : end;
}

void GroupDiscovery::hurry_servers() {
  const auto left = servers_.settings_.needed_by - servers_.runtime().steady_now();
  for (std::size_t index = 0; index < servers_.size() && left.count() > 0; ++index) {
    GroupServer& server = servers_[index];
    server.connection.hurry(server.requests.limits().reply_delay());
    const Capabilities& kind = server.connection.capabilities();
    if (server.state.connected && !kind.is_local &&
        server.requests.is_unresponsive_for(hurried_pause(left) / (kind.logs_in_slowly ? 3 : 1))) {
      const std::string cause =
          kind.times_its_calls ? server.state.link->instead_of_greeting() : "";
      on_silence(index, {Errc::no_quorum, server.state.shown + ": not responding" +
                                              (cause.empty() ? "; reconnecting" : cause)});
    }
  }
}

void GroupDiscovery::replace_dead_connections(SteadyTime since, SteadyTime::duration length) {
  for (std::size_t index = 0; index < servers_.size() && !servers_.is_moving(); ++index) {
    GroupServer& server = servers_[index];
    const Error why{Errc::no_quorum, server.state.shown + ": not responding; reconnecting"};
    if (takes_requests(index) && !server.connection.capabilities().times_its_calls &&
        server.state.opened + server.state.greeted_after.value_or(length) < since &&
        server.requests.is_unresponsive_for(length) && server.connection.take_second_chance(why)) {
      server.state.link->on_overdue();
      server.requests.hold_back_sent(why.text);
      repeat_handshake(index);
    }
  }
}

ReachedGroup GroupDiscovery::reached() const {
  ReachedGroup found{.group = *servers_.group(), .moved = has_moved_, .formed = has_formed_};
  if (has_moved_) {
    found.group.addresses = shown_names(servers_.config());
  }
  return found;
}

bool GroupDiscovery::settled() const {
  if (!servers_.group() && completion_.is_pending()) {
    return false;  // The group becomes known when its change has been completed.
  }
  return !servers_.is_moving() && !search_.is_under_way() &&
         std::ranges::all_of(servers_, [](const GroupServer& server) {
           return (server.state.connected || server.state.down) && server.group_steps == 0 &&
                  !server.replacement;
         });
}

bool GroupDiscovery::may_learn_of_members() const {
  return !servers_.group() &&
         (servers_.is_moving() || std::ranges::any_of(servers_, &GroupServer::is_unheard));
}

bool GroupDiscovery::has_lost_majority() const {
  return !servers_.is_moving() && !search_.is_under_way() && !search_.awaits_new_address() &&
         !servers_.assembly().lost_majority().empty();
}

bool GroupDiscovery::may_get_new_address(std::size_t index) const {
  return servers_.is_moving() || servers_[index].replacement || search_.is_under_way();
}

void GroupDiscovery::on_greeting(std::size_t index, const LinkGreeting& greeting) {
  GroupServer& server = servers_[index];
  const ServerIdentity& identity = greeting.identity;
  // A connection from the keeper repeats the handshake that an earlier process received. If that
  // names a group of another size, it is probably from before a membership change.
  if (server.state.is_reused && identity.active && identity.proposed &&
      identity.proposed->members.size() != servers_.size()) {
    repeat_handshake(index);
    return;
  }
  if (search_.is_reached_elsewhere(index, identity.incarnation)) {
    on_down(index, {Errc::no_quorum,
                    server.state.shown + ": this is the same server as another entry in the list"});
    return;
  }
  server.connection.note_greeting(greeting);
  server.requests.on_greeting();
  server.replacement.reset();
  for (std::size_t other = 0; other < servers_.size(); ++other) {
    if (const ConnectionState& state = servers_[other].state; state.connected) {
      retire_if_former(servers_.config().servers[other], state.greeting->identity);
    }
  }
  const bool awaits_voter = has_moved_ && has_reported_ready_ && servers_.voters() == 0;
  take_steps(servers_.assembly_.on_identity(index, identity));
  if (awaits_voter && !servers_.is_moving() && servers_.voters() > 0) {
    followers_.notify_all([](GroupFollower& follower) { follower.on_new_address(); });
  }
  for (const GroupServer& other : servers_) {
    if (other.state.connected && other.connection.capabilities().reports_exclusion) {
      notify_if_excluded(*other.state.link, *other.state.greeting, servers_.group(),
                         servers_.remembered_group());
    }
  }
  if (servers_.assembly().is_between(index)) {
    repeat_handshake(index, servers_.has_majority() ? kLongestRetry : kBetweenEpochs);
  }
  if (!servers_.is_moving() && (server.state.connected || servers_.has_majority())) {
    server.requests.fail_held_back();
  }
}

// A client that only reads retires no server that it has merely learned of.
bool GroupDiscovery::may_retire(const ServerEntry& entry) const {
  return retires_servers_ &&
         (servers_.settings_.creates_stores || has_address(search_.listed(), entry.shown));
}

void GroupDiscovery::retire_if_former(const ServerEntry& entry, const ServerIdentity& store) {
  for (const GroupServer& witness : servers_) {
    if (witness.state.greeting && needs_retiring(store, witness.state.greeting->identity) &&
        may_retire(entry)) {
      const ServerIdentity& member = witness.state.greeting->identity;
      former_members_.visit(entry, member, FormerMembers::Purpose::retire);
      if (member.proposed->epoch >= epoch_after_loss(store.proposed->epoch)) {
        hold_back_requests(member.proposed->epoch, retirement_wait(witness.state));
      }
    }
  }
}

// A move closes the connections that have not answered yet, which may lead to lost servers.
void GroupDiscovery::visit_unheard_servers(const Group& next) {
  const auto witness = std::ranges::find_if(servers_, [&next](const GroupServer& server) {
    const auto* identity = server.state.connected ? &server.state.greeting->identity : nullptr;
    return identity != nullptr && identity->active == next.id && identity->proposed &&
           identity->proposed->epoch == next.epoch;
  });
  if (witness == servers_.end() || !may_follow_recovery(next.epoch)) {
    return;
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const ServerEntry& entry = servers_.config().servers[index];
    if (servers_[index].is_unheard() && std::ranges::count(next.addresses, entry.shown) == 0 &&
        may_retire(entry)) {
      former_members_.visit(entry, witness->state.greeting->identity,
                            FormerMembers::Purpose::retire);
      hold_back_requests(next.epoch, retirement_wait(witness->state));
    }
  }
}

// A short call would exit before the visit has finished, and this host's next call would go
// straight to the recovered group. The first requests therefore wait, as they do for a slow login.
void GroupDiscovery::hold_back_requests(Epoch recovered, SteadyTime::duration limit) {
  const bool may_hold_leases =
      served_epoch_.value / kEpochsLeftOut >= recovered.value / kEpochsLeftOut;
  if (!retirement_due_ && !may_hold_leases) {
    retirement_due_ = servers_.runtime().steady_now() + limit;
    servers_.awaits_retirement_ = true;
    retirement_timer_.set_after(kRetirementPoll);
  }
}

void GroupDiscovery::await_retirement() {
  if (former_members_.is_busy() && servers_.runtime().steady_now() < retirement_due_) {
    retirement_timer_.set_after(kRetirementPoll);
    return;
  }
  servers_.awaits_retirement_ = false;
  take_steps({});
}

bool GroupDiscovery::is_needed(std::size_t index) const {
  std::size_t others = 0;
  for (std::size_t other = 0; other < servers_.size(); ++other) {
    others += other != index && takes_requests(other) ? 1U : 0U;
  }
  return others < majority(servers_.size());
}

// The end of a connection from the keeper says nothing about the server, because its epoch may be
// over. A single reset says little more, and would end every operation that tries only once.
void GroupDiscovery::on_link_failed(std::size_t index, Error why) {
  GroupServer& server = servers_[index];
  if (server.state.connected &&
      (server.state.is_reused || (is_needed(index) && server.connection.take_second_chance(why)))) {
    if (!servers_.assembly().votes(index)) {
      servers_.assembly_.on_down(index, why.text);  // Any step to form the group is taken again.
    }
    server.requests.hold_back_sent(why.text);
    repeat_handshake(index);
  } else {
    on_down(index, std::move(why));
  }
}

void GroupDiscovery::on_down(std::size_t index, Error why, bool has_timed_out) {
  GroupServer& server = servers_[index];
  const bool was_connected = server.state.connected;
  server.connection.disconnect();
  if (server.replacement) {
    replace_address(index, *server.replacement);
    if (server.state.opening) {
      return;
    }
  }
  servers_.assembly_.on_down(index, why.text);
  server.connection.note_failure(std::move(why));
  if (has_timed_out) {
    server.connection.note_timeout();
  }
  if (was_connected && !servers_.has_majority()) {
    reconnect_now();  // A server that failed earlier may be back.
  }
  follow_group();
  // Requests wait for a better address only if they could not succeed without this server.
  if (may_get_new_address(index) && is_needed(index)) {
    server.requests.hold_back_sent(server.state.down->text);
  } else {
    server.requests.fail_all(server.state.down->text);
  }
  report_outcome();
  schedule_timer();
  handlers_.on_change(index);
}

void GroupDiscovery::on_silence(std::size_t index, Error why) {
  GroupServer& server = servers_[index];
  const bool was_connected = server.state.connected;
  if (!server.replacement) {
    server.connection.set_aside(takes_requests(index), [&] { server.requests.stop_watches(); });
  }
  on_down(index, std::move(why), true);
  if (was_connected || servers_.capabilities(index).times_its_calls) {
    reconnect_now();  // The wait has served as the backoff.
  }
}

void GroupDiscovery::on_overdue_reply(std::size_t index, std::uint64_t link_id) {
  if (servers_.assembly().votes(index)) {
    LinkGreeting greeting = *servers_[index].state.greeting;  // It may be older than the group.
    greeting.identity.proposed = servers_.group();
    greeting.identity.active = servers_.group()->id;
    servers_[index].connection.bring_back(link_id, greeting);
  }
}

bool GroupDiscovery::on_wrong_epoch(std::size_t index) {
  const GroupServer& server = servers_[index];
  const auto least = servers_.pushes() ? kBetweenEpochs : kHurry;  // An SSH login is expensive.
  if (servers_.runtime().steady_now() - server.state.opened < least &&
      (!servers_.capabilities(index).changes_members ||
       (server.was_reconnected && !server.state.is_reused))) {
    return false;
  }
  servers_.runtime().post(requests_.alive.only([this, index, opened = server.state.opened] {
    if (index < servers_.size() && servers_[index].state.opened == opened) {
      servers_[index].was_reconnected = true;
      repeat_handshake(index);
    }
  }));
  return true;
}

void GroupDiscovery::repeat_handshake(std::size_t index, std::chrono::milliseconds pause) {
  GroupServer& server = servers_[index];
  server.connection.disconnect();
  server.connection.close_overdue();
  server.connection.reconnect_at(servers_.runtime().steady_now() + pause);
  server.requests.hold_back_sent(server.state.shown + ": its group is being reconfigured");
  schedule_timer();
}

void GroupDiscovery::take_steps(std::vector<GroupStep> steps) {
  if (!servers_.settings_.creates_stores) {
    std::erase_if(steps, [](const auto& step) { return step.kind != GroupStep::Kind::look; });
  }
  if (!steps.empty() && steps.front().kind == GroupStep::Kind::propose && !is_address_checked_ &&
      is_single_network_address(servers_.config())) {
    check_address(std::exchange(steps, {}));
  }
  for (const GroupStep& step : steps) {
    has_formed_ = has_formed_ || step.kind == GroupStep::Kind::propose;
    ++servers_[step.server].group_steps;
    const ConnectionState& state = servers_[step.server].state;
    state.link->change_group(step, [this, step, &state, before = state.disconnects](auto stored) {
      if (state.connected && state.disconnects == before) {
        on_step_done(step, stored);
      }
    });
  }
  follow_group();
  report_outcome();
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (GroupServer& server = servers_[index]; takes_requests(index)) {
      server.member = server.state.greeting->identity.incarnation;
      served_epoch_ = servers_.has_majority() ? epoch() : served_epoch_;
      server.requests.send_unsent();
      if (!std::exchange(server.is_announced, true)) {
        followers_.notify_all([index](GroupFollower& follower) { follower.on_connected(index); });
      }
      server.requests.start_watches();
    }
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    handlers_.on_change(index);
  }
}

void GroupDiscovery::on_step_done(const GroupStep& step, const Result<Group>& stored) {
  --servers_[step.server].group_steps;
  if (!stored) {
    on_link_failed(step.server, stored.error());
  } else if (step.kind == GroupStep::Kind::propose && stored->epoch > Epoch{1}) {
    repeat_handshake(step.server);  // The group has formed and changed since the handshake.
  } else if (step.kind == GroupStep::Kind::propose) {
    take_steps(servers_.assembly_.on_proposed(step.server, *stored));
  } else if (step.kind == GroupStep::Kind::activate) {
    take_steps(servers_.assembly_.on_activated(step.server));
  }
}

void GroupDiscovery::check_address(std::vector<GroupStep> proposals) {
  const ConnectionState& state = servers_[0].state;
  ++servers_[0].group_steps;
  const auto three_handshakes = std::chrono::ceil<std::chrono::milliseconds>(
      ReplyDelay::kTolerance * state.greeted_after.value_or(SteadyTime::duration()));
  address_check_ = std::make_unique<SingleAddressCheck>(
      servers_.runtime(), servers_.config(), state.greeting->identity.incarnation,
      std::max(kGreetingLimit, three_handshakes),
      [this, proposals = std::move(proposals), opened = state.opened](const Result<void>& same) {
        GroupServer& server = servers_[0];
        if (!same && !std::exchange(servers_.is_unusable_, true)) {
          handlers_.on_fatal(same.error());
        } else if (!servers_.is_unusable() && server.state.connected &&
                   server.state.opened == opened) {
          --server.group_steps;
          is_address_checked_ = true;
          take_steps(proposals);
        }
      });
}

void GroupDiscovery::report_outcome() {
  const AssemblyProblem* problem = servers_.assembly().fatal_problem();
  if (problem != nullptr && !std::exchange(servers_.is_unusable_, true)) {
    handlers_.on_fatal(Error{Errc::bad_config, problem->text});
    return;
  }
  // The host saves the new list when the group is ready, and an announced change may never begin.
  const bool has_begun = !has_moved_ || servers_.voters() > 0;
  if (servers_.group() && has_begun && !servers_.is_moving() && !servers_.is_unusable() &&
      !std::exchange(has_reported_ready_, true)) {
    handlers_.on_ready();
  }
}

void GroupDiscovery::follow_group() {
  completion_.update(servers_.assembly().half_entered() && !servers_.has_majority());
  // A client follows a retired server only if the rest of its list cannot form a majority. A hung
  // server must not delay that decision for longer than a short call lasts.
  const auto announces_change = [this, &group = servers_.group()](const GroupServer& server) {
    const auto* identity = server.state.connected ? &server.state.greeting->identity : nullptr;
    return identity != nullptr && !identity->active && identity->proposed &&
           identity->proposed->epoch > (group ? group->epoch : Epoch{1}) &&
           identity->proposed->id == (group ? group->id : servers_.remembered_group());
  };
  if (std::ranges::any_of(servers_, announces_change)) {
    for (std::size_t index = 0; index < servers_.size(); ++index) {
      if (const ConnectionState& state = servers_[index].state;
          state.opening && !state.down && servers_.is_missing(index)) {
        servers_.assembly_.on_down(index, state.shown + ": no answer yet");
      }
    }
  }
  if (const auto there = servers_.assembly().moved_to()) {
    move_soon(*there);
  } else if (!servers_.is_moving()) {
    announce_epoch(false);
  }
  search_.update();
  schedule_timer();
}

void GroupDiscovery::complete_change() {
  const auto next = servers_.assembly().half_entered();
  if (!next) {
    completion_.skip();
    return;
  }
  // This host may reach an old member only by its configured name. After the loss of a majority,
  // that list also names the lost servers, which must not take part.
  Config config = servers_.config();
  if (!is_after_loss(next->epoch)) {
    config.servers.insert(config.servers.end(), search_.listed().begin(), search_.listed().end());
  }
  completion_.start(config, *next, [this] {
    for (std::size_t index = 0; index < servers_.size(); ++index) {
      if (servers_.is_left_behind(index)) {
        repeat_handshake(index);  // Its handshake may be from before the attempt.
      }
    }
    reconnect_now();
    follow_group();
  });
}

// The move destroys the links, so it cannot happen inside one of their handlers.
void GroupDiscovery::move_soon(const Group& group) {
  if (std::exchange(servers_.is_moving_, true)) {
    return;
  }
  servers_.runtime().post(requests_.alive.only([this, group] {
    servers_.is_moving_ = false;
    has_moved_ = true;
    auto entries = parse_server_entries(group.addresses);
    if (!entries) {
      servers_.is_unusable_ = true;
      handlers_.on_fatal(entries.error());
      return;
    }
    visit_unheard_servers(group);
    servers_.settings_.config.servers = std::move(*entries);
    servers_.assembly_ = Assembly(group, group_digest);
    make_servers();
    announce_epoch(true);
    report_outcome();
    open();
  }));
}

void GroupDiscovery::announce_epoch(bool has_moved) {
  const Epoch before = announced_epoch_;
  announced_epoch_ = servers_.group() ? epoch() : before;
  if (!has_moved && (before == announced_epoch_ || before.value == 0)) {
    return;
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    GroupServer& server = servers_[index];
    server.requests.drop_all();
    server.member.clear();
    server.was_reconnected = false;
    // A server without a vote or a connection may have entered this epoch in the meantime.
    if (server.state.connected && !servers_.assembly().votes(index)) {
      repeat_handshake(index);
    } else if (!server.state.connected && !server.state.opening) {
      server.connection.reconnect_at(servers_.runtime().steady_now());
    }
  }
  followers_.notify_all([](GroupFollower& follower) { follower.on_new_members(); });
}

void GroupDiscovery::on_found(const MemberSearch::Found& found) {
  GroupServer& server = servers_[found.index];
  server.member = found.incarnation;
  if (server.state.connected || servers_.assembly().is_between(found.index) ||
      !has_address(search_.listed(), server.state.shown)) {
    replace_address(found.index, found.entry);
    return;
  }
  // The server may just have come back at all its addresses, and the configured one is preferred.
  server.replacement = found.entry;
  server.connection.open_again_for(std::max<SteadyTime::duration>(kLastTryLeast, 2 * found.took));
  schedule_timer();
}

void GroupDiscovery::replace_address(std::size_t index, ServerEntry entry) {
  GroupServer& server = servers_[index];
  server.replacement.reset();
  if (has_address(servers_.config().servers, entry.shown)) {
    return;
  }
  server.connection.disconnect();
  server.requests.hold_back_sent(server.state.shown + ": is no longer a member of the group");
  servers_.assembly_.on_new_address(index, entry.shown);
  servers_.settings_.config.servers[index] = std::move(entry);
  has_moved_ = true;
  search_.note_replacement();
  server.connection.use_new_address();
  server.requests.size_windows();
  server.connection.open();
  search_.update();
  schedule_timer();
  followers_.notify_all([](GroupFollower& follower) { follower.on_new_address(); });
}

// The requests that were kept in the hope of a better address fail now.
void GroupDiscovery::on_search_settled() {
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (const auto& down = servers_[index].state.down; down && !may_get_new_address(index)) {
      servers_[index].requests.fail_all(down->text);
    }
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    handlers_.on_change(index);
  }
}

// If the timer is due earlier, it sets itself again then.
void GroupDiscovery::wake_by(SteadyTime time) {
  if (time < timer_.expiry()) {
    timer_.set(time);
  }
}

void GroupDiscovery::schedule_timer() {
  SteadyTime soonest = completion_.due();
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const ConnectionState& state = servers_[index].state;
    const RequestQueue& queue = servers_[index].requests;
    if (!state.connected) {
      soonest = std::min(soonest, state.opening ? state.greeting_due : state.next_attempt);
    }
    if (state.opening && !servers_.is_missing(index)) {
      soonest = std::min(soonest, state.opened + kSlowConnection);
    }
    for (const PendingRequest& pending : queue.windows().in_flight()) {
      soonest = std::min(soonest, queue.limits().deadline(pending));
    }
    if (servers_.is_left_behind(index)) {
      soonest = std::min(soonest, state.opened + kLongestRetry);
    }
  }
  wake_by(soonest);
}

void GroupDiscovery::on_timer() {
  for (GroupServer& server : servers_.servers_) {
    server.connection.destroy_closed_links();
  }
  const SteadyTime now = servers_.runtime().steady_now();
  if (completion_.due() <= now) {
    complete_change();
  }
  if (std::exchange(is_hurry_due_, false)) {
    hurry_servers();
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const ConnectionState& state = servers_[index].state;
    if (servers_.is_left_behind(index) && state.opened + kLongestRetry <= now) {
      repeat_handshake(index);
    }
    if (!state.connected && !state.opening && state.next_attempt <= now) {
      servers_[index].connection.open();
    } else if (state.opening && state.greeting_due <= now) {
      on_silence(index,
                 {Errc::no_quorum, state.shown + ": received no response from a lock server" +
                                       state.link->instead_of_greeting()});
    }
    servers_[index].requests.expire();
  }
  if (std::ranges::any_of(servers_, [](const GroupServer& one) { return one.state.opening; })) {
    follow_group();  // A connection may have become too slow to wait for.
  }
  search_.update();
  schedule_timer();
}

}  // namespace dexlock
