// How a cluster sends the requests in its windows, and passes on their replies.
#include <algorithm>
#include <utility>

#include "client/engine/cluster.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

// Of so many locks it is kept why a server could not do the latest change.
constexpr std::size_t kFaultsMax = 1024;

// A full store still takes promises and tickets, because it keeps them in memory.
bool may_still_be_full(const Fault& known, const Answer& answer) {
  return known.kind == FaultKind::full && answer.verdict != Verdict::accepted &&
         (answer.verdict == Verdict::promise || record_of(answer.state).is_free());
}

}  // namespace

bool Cluster::takes_many_beats() const {
  return std::ranges::none_of(servers_, &Server::refuses_many_beats) &&
         all_servers(config(), &Capabilities::batches_renewals);
}

bool Cluster::has_answered(std::uint64_t asked) const {
  const auto done = std::ranges::count_if(servers_, [asked](const Server& server) {
    const auto is_later = [asked](const std::deque<Pending>& queue) {
      return queue.empty() || queue.front().id / kServersMax >= asked;
    };
    return server.connected && is_later(server.pending) &&
           is_later(server.lane(Traffic::renewal).backlog);
  });
  return static_cast<std::size_t>(done) >= majority(servers_.size());
}

bool Cluster::awaits_answers() const {
  return std::ranges::any_of(
      servers_, [](const Server& server) { return !server.down && !server.pending.empty(); });
}

void Cluster::ask_quiet(std::size_t index, const std::string& name, Link::ToldHandler handler) {
  if (takes_requests(index)) {
    servers_[index].link->ask(AskQuiet{place(index), name}, std::move(handler));
  }
}

// Until a move has happened, the requests are still those of the earlier epoch.
bool Cluster::takes_requests(std::size_t index) const {
  return servers_[index].connected && assembly_.votes(index) && !told_fatal_ && !moves_;
}

void Cluster::flush(std::size_t index) {
  if (!takes_requests(index)) {
    return;
  }
  for (Pending& pending : servers_[index].pending) {
    if (!pending.sent && !pending.held_back) {
      send(index, pending, pending.request.get());
    }
  }
  if (!std::exchange(servers_[index].announced, true)) {
    followers_.notify_all([index](Follower& follower) { follower.on_connected(index); });
  }
  for (auto& [key, watched] : watched_) {
    if (!watched.asked[index]) {
      watched.asked[index] = true;
      change_watch(index, {.key = key, .starts = true});
    }
  }
  fill_windows(index);
}

Where Cluster::place(std::size_t index) const {
  const Group& group = *assembly_.group();
  return {group.id, servers_[index].greeting->identity.incarnation, group.epoch};
}

void Cluster::send(std::size_t index, Pending& pending, const Request* request) {
  const std::uint64_t id = pending.id;
  pending.sent = true;
  pending.sent_at = runtime_.steady_now();
  pending.link_id = servers_[index].link_id;
  if (request == nullptr && !pending.beats) {
    servers_[index].link->ask(
        Ping{}, [this, index, id](const Told&) { static_cast<void>(take_pending(index, id)); });
    return;
  }
  if (request == nullptr) {
    servers_[index].link->ask(BriefBeats{place(index), pending.beats->list},
                              [this, index, id](const Told& told) { on_noted(index, id, told); });
    return;
  }
  servers_[index].link->request(
      place(index), pending.asker->name, *request,
      [this, id](const Reply& reply) { on_reply(id % kServersMax, id, reply); });
}

void Cluster::watch(const std::string& name, const ClientId& client, NewsHandler handler) {
  unwatch(name, client);
  const auto at = watched_
                      .emplace(LockAndClient(name, client),
                               Watched{std::make_shared<const NewsHandler>(std::move(handler)),
                                       std::vector<bool>(servers_.size())})
                      .first;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (takes_requests(index)) {
      at->second.asked[index] = true;
      change_watch(index, {.key = at->first, .starts = true});
    }
  }
}

void Cluster::unwatch(const std::string& name, const ClientId& client) {
  const auto at = watched_.empty() ? watched_.end() : watched_.find({name, client});
  if (at == watched_.end()) {
    return;
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (at->second.asked[index]) {
      change_watch(index, {.key = at->first, .starts = false});
    }
  }
  watched_.erase(at);
}

std::optional<Cluster::Pending> Cluster::take_pending(std::size_t index, std::uint64_t id) {
  auto& pending = servers_[index].pending;
  const auto at = pending.empty() || pending.front().id == id
                      ? pending.begin()
                      : std::ranges::lower_bound(pending, id, {}, &Pending::id);
  std::optional<Pending> taken;
  if (at == pending.end() || at->id != id) {
    return taken;
  }
  taken = std::move(*at);
  if (at == pending.begin()) {
    pending.pop_front();
  } else {
    pending.erase(at);
  }
  Server& server = servers_[index];
  server.lane(taken->traffic).used -= taken->cost;
  if (taken->traffic == Traffic::renewal) {
    server.newest_renewed = std::max(server.newest_renewed, id);
  } else {
    ++replies_;
  }
  fill_windows(index);
  return taken;
}

// A server that refuses the epoch is reconnected, to learn which epoch it is in now.
bool Cluster::holds_back(std::size_t index, std::uint64_t id, const Fault& fault) {
  Server& server = servers_[index];
  if (fault.kind != FaultKind::not_member) {
    return false;
  }
  const bool has_epochs = !capabilities(index).is_external;
  const auto least = pushes() ? kBetweenEpochs : kHurry;  // a login takes its time
  if (runtime_.steady_now() - server.opened < least &&
      (!has_epochs || (server.reconnected && !server.kept))) {
    return false;
  }
  runtime_.post(alive_.only([this, index, opened = server.opened] {
    if (index < servers_.size() && servers_[index].opened == opened) {
      servers_[index].reconnected = true;
      greet_anew(index, {});
    }
  }));
  const auto at = std::ranges::lower_bound(server.pending, id, {}, &Pending::id);
  if (!has_epochs || at == server.pending.end() || at->id != id) {
    return false;
  }
  at->sent = false;
  at->held_back = std::make_unique<Fault>(fault);
  return true;
}

void Cluster::hold_back_sent(std::size_t index, const std::string& why) {
  for (Pending& pending : servers_[index].pending) {
    if (std::exchange(pending.sent, false)) {
      pending.held_back = std::make_unique<Fault>(Fault{FaultKind::unreachable, why});
    }
  }
}

void Cluster::fail_held_back(std::size_t index) {
  Server& server = servers_[index];
  for (const Pending& pending : server.pending) {
    if (pending.held_back) {
      if (server.faults.size() < kFaultsMax) {
        server.faults[pending.asker->name] = *pending.held_back;
      }
      fail_later(index, pending, *pending.held_back);
      server.lane(pending.traffic).used -= pending.cost;
    }
  }
  std::erase_if(server.pending,
                [](const Pending& pending) { return pending.held_back != nullptr; });
  fill_windows(index);
}

void Cluster::on_reply(std::size_t index, std::uint64_t id, const Reply& reply) {
  Server& server = servers_[index];
  const auto* fault = std::get_if<Fault>(&reply);
  if (fault != nullptr && holds_back(index, id, *fault)) {
    server.silent = 0;
    return;
  }
  const auto taken = take_answered(index, id, fault);
  if (!taken) {
    return;
  }
  const Pending& pending = *taken;
  const std::string& name = pending.asker->name;
  const auto& tell = pending.asker->on_reply;
  const auto* answer = std::get_if<Answer>(&reply);
  if (answer != nullptr && answer->state.promised.epoch != group()->epoch.value) {
    tell(index, pending.attempt,
         Fault{
             FaultKind::corrupt,
             server.shown + ": its reply is for a different list of servers; run dex-lock doctor"});
    return;
  }
  // A compare-and-swap store does not write a promise, so the cause of a failed write still holds.
  const bool only_read =
      pending.reads || (answer != nullptr && answer->verdict == Verdict::promise &&
                        !capabilities(index).writes_promises);
  if (fault != nullptr) {
    if (server.faults.size() >= kFaultsMax && !server.faults.contains(name)) {
      server.faults.erase(server.faults.begin());
    }
    server.faults[name] = *fault;
    if (fault->kind == FaultKind::denied) {
      server.failed_at = runtime_.steady_now();
    }
  } else if (const auto known = server.faults.find(name);
             known != server.faults.end() && !may_still_be_full(known->second, *answer) &&
             (!only_read || known->second.kind == FaultKind::denied)) {
    server.faults.erase(known);
  }
  if (answer != nullptr &&
      (answer->verdict == Verdict::fenced || answer->verdict == Verdict::behind)) {
    pending.asker->renewal_refused = true;
  }
  if (answer != nullptr && !only_read && pending.link_id == server.link_id) {
    close_overdue(server);
  }
  tell(index, pending.attempt, reply);
}

// What a fault means for a lock, the answer to its own heartbeat tells.
void Cluster::on_noted(std::size_t index, std::uint64_t id, const Told& told) {
  Server& server = servers_[index];
  const auto* fault = std::get_if<Fault>(&told);
  server.refuses_many_beats |= fault != nullptr && fault->kind == FaultKind::refused;
  if (const auto taken = take_answered(index, id, fault)) {
    if (fault == nullptr && taken->link_id == server.link_id) {
      close_overdue(server);
    }
    const auto* noted = std::get_if<BeatsNoted>(&told);
    taken->beats->on_noted(index, noted != nullptr ? *noted : BeatsNoted{});
  }
}

void Cluster::fail_later(std::size_t index, const Pending& pending, Fault fault) {
  runtime_.post(
      alive_.only([index, asker = pending.asker, attempt = pending.attempt,
                   fault = std::move(fault)] { asker->on_reply(index, attempt, fault); }));
}

void Cluster::fail_pending(std::size_t index, bool only_expired, const std::string& why) {
  Server& server = servers_[index];
  const auto now = runtime_.steady_now();
  const std::size_t before = server.pending.size();
  for (Pending& pending : std::exchange(server.pending, {})) {
    if (only_expired && deadline(server, pending) > now) {
      server.pending.push_back(std::move(pending));
      continue;
    }
    fail_later(index, pending, {FaultKind::unreachable, why});
    server.lane(pending.traffic).used -= pending.cost;
    await_late_reply(server, std::move(pending));
  }
  if (!only_expired || (server.pending.size() < before && !takes_requests(index))) {
    fail_backlog(index, only_expired, why);
  }
}

}  // namespace dexlock
