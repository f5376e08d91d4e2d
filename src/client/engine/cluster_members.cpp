// How a cluster follows its group to other members, and completes a change that was left half-way.
#include <algorithm>
#include <utility>

#include "client/engine/cluster.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

// So long, and up to so much more, others may take to complete a change of the members.
constexpr std::chrono::milliseconds kChangePatience{1500};
constexpr std::uint32_t kChangeSpread = 1500;
constexpr std::uint32_t kChangeDoublings = 3;  // The pause doubles after each failed attempt.

}  // namespace

// For what a server says of itself by now.
void Cluster::greet_anew(std::size_t index, std::chrono::milliseconds pause) {
  Server& server = servers_[index];
  disconnect(index);
  close_overdue(server);
  server.open_again = runtime_.steady_now() + pause;
  hold_back_sent(index, server.shown + ": its group is being reconfigured");
  schedule_timer();
}

// The group may have gone on to other members, and other epochs. Whoever brings it there may have
// been killed, or be slow: then this client does the same.
void Cluster::follow_group() {
  if (options_.passive) {
    return;
  }
  if (!assembly_.half_entered() || !options_.complete_change || has_majority()) {
    complete_at_.reset();
    completions_ = 0;
  } else if (!complete_at_ && !completer_) {
    complete_at_ = runtime_.steady_now() +
                   kChangePatience * (1U << std::min(completions_, kChangeDoublings)) +
                   std::chrono::milliseconds(runtime_.random_number() % kChangeSpread);
  }
  // A client follows a retired server only if the rest of its list cannot form a majority. A hung
  // server must not delay that decision for longer than a short call lasts.
  const auto announces_change = [this](const Server& server) {
    const auto* identity = server.connected ? &server.greeting->identity : nullptr;
    return identity != nullptr && !identity->active && identity->proposed &&
           identity->proposed->epoch > (group() ? group()->epoch : Epoch{1}) &&
           identity->proposed->id == (group() ? group()->id : options_.remembered_group);
  };
  if (std::ranges::any_of(servers_, announces_change)) {
    for (std::size_t index = 0; index < servers_.size(); ++index) {
      if (const Server& server = servers_[index];
          server.opening && !server.down && is_missing(index)) {
        assembly_.on_down(index, server.shown + ": no answer yet");
      }
    }
  }
  if (const auto there = assembly_.moved_to(); there && !std::exchange(moves_, true)) {
    runtime_.post(alive_.only([this, there = *there] { move_to(there); }));
  } else if (!moves_) {
    tell_epoch(false);
  }
  search_addresses();
  schedule_timer();
}

ReachedGroup Cluster::reached() const {
  ReachedGroup found{.group = *group(), .moved = has_moved_, .formed = formed_};
  if (has_moved_) {
    found.group.addresses = shown_names(options_.config);
  }
  return found;
}

bool Cluster::may_learn_of_members() const {
  const auto is_awaited = [](const Server& server) { return !server.greeting && !server.down; };
  return !group() && (moves_ || std::ranges::any_of(servers_, is_awaited));
}

std::size_t Cluster::voters() const {
  std::size_t votes = 0;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    votes += assembly_.votes(index) ? 1U : 0U;
  }
  return votes;
}

bool Cluster::has_majority() const {
  std::size_t votes = 0;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    votes += assembly_.votes(index) && !servers_[index].down ? 1U : 0U;
  }
  return votes >= majority(servers_.size());
}

bool Cluster::is_left_behind(std::size_t index) const {
  return servers_[index].connected && group() && group()->epoch.value > 1 &&
         !assembly_.votes(index);
}

// An attempt can take minutes. The next one is only scheduled when it has ended.
void Cluster::complete_change() {
  complete_at_.reset();
  const auto next = assembly_.half_entered();
  if (!next) {
    return;
  }
  ++completions_;
  // This host may reach an old member only by its configured name. After the loss of a majority,
  // that list also names the lost servers, which must not take part.
  Config config = options_.config;
  if (!is_after_loss(next->epoch)) {
    config.servers.insert(config.servers.end(), options_.listed.begin(), options_.listed.end());
  }
  // The servers show whether the attempt has succeeded.
  completer_ = options_.complete_change(runtime_, config, *next, [this] { on_completion_ended(); });
  // The change may have been completed long ago without these servers, and others may have followed
  // it. Only its other members can say where the group is now.
  if (const auto there = assembly_.only_way_on(); there && !std::exchange(moves_, true)) {
    runtime_.post(alive_.only([this, there = *there] { move_to(there); }));
  }
}

void Cluster::on_completion_ended() {
  completer_.reset();
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (is_left_behind(index)) {
      greet_anew(index, {});  // Its greeting may be from before the attempt.
    }
  }
  reconnect_now();
  follow_group();
}

bool Cluster::move_to(const Group& group) {
  moves_ = false;
  has_moved_ = true;
  auto entries = parse_server_entries(group.addresses);
  if (!entries) {
    told_fatal_ = true;
    handlers_.on_fatal(entries.error());
    return false;
  }
  options_.config.servers = std::move(*entries);
  assembly_ = Assembly(group, group_digest);
  make_links();
  for (auto& [_, watched] : watched_) {
    watched.asked.assign(servers_.size(), false);
  }
  tell_epoch(true);
  check();
  open();
  return true;
}

void Cluster::tell_epoch(bool moved) {
  const Epoch before = std::exchange(epoch_, group() ? group()->epoch : epoch_);
  if (!moved && (before == epoch_ || before.value == 0)) {
    return;
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    drop_requests(index);
    servers_[index].member.clear();
    servers_[index].reconnected = false;
    if (servers_[index].connected && !assembly_.votes(index)) {
      greet_anew(index, {});  // it greeted in an earlier epoch, and is asked nothing there
    } else if (!servers_[index].connected && !servers_[index].opening) {
      servers_[index].open_again = runtime_.steady_now();  // it may have begun this one meanwhile
    }
  }
  followers_.notify_all([](Follower& follower) { follower.on_new_members(); });
}

}  // namespace dexlock
