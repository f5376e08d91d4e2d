// How a cluster queues requests, sends them, and passes on their replies.
#include <algorithm>
#include <utility>

#include "client/engine/cluster.hpp"
#include "lock/quorum.hpp"

namespace dexlock {
namespace {

// Of so many locks it is kept why a server could not do the latest change.
constexpr std::size_t kFaultsMax = 1024;

}  // namespace

void Cluster::request(std::shared_ptr<const Asker> asker, const Send& send) {
  const bool reads = std::holds_alternative<Read>(send.request);
  enqueue(send.server, {.asker = std::move(asker), .attempt = send.attempt, .reads = reads},
          &send.request);
}

void Cluster::request(std::shared_ptr<const Asker> asker, std::size_t index,
                      std::shared_ptr<const ManyBeats> beats) {
  enqueue(index, {.asker = std::move(asker), .beats = std::move(beats)}, nullptr);
}

void Cluster::enqueue(std::size_t index, Pending&& asked, const Request* request) {
  Server& server = servers_.at(index);
  if (server.pending.size() >= options_.pending_max) {
    fail_later(index, asked,
               {FaultKind::busy, server.shown + ": too many requests are pending for this server"});
    return;
  }
  // The id tells the server too: then the handler for the link needs no memory of its own.
  asked.id = next_id_++ * kServersMax + index;
  const bool first = server.pending.empty();  // else one that expires sooner has set the timer
  Pending& pending = server.pending.emplace_back(std::move(asked));
  pending.expires = runtime_.steady_now() + options_.request_limit;
  if (takes_requests(index)) {
    send(index, pending, request);
  } else if (request != nullptr) {
    pending.request = std::make_unique<Request>(*request);
  }
  if (first) {
    schedule_timer();
  }
}

bool Cluster::takes_many_beats() const {
  return std::ranges::none_of(servers_, &Server::refuses_many_beats) &&
         has_only(ServerEntry::Kind::socket);
}

bool Cluster::has_answered(std::uint64_t asked) const {
  const auto done = std::ranges::count_if(servers_, [asked](const Server& server) {
    return server.connected &&
           (server.pending.empty() || server.pending.front().id / kServersMax >= asked);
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
  for (auto& [key, watched] : watched_) {
    if (!watched.asked[index]) {
      send(index, key, watched);
    }
  }
}

Where Cluster::place(std::size_t index) const {
  const Group& group = *assembly_.group();
  return {group.id, servers_[index].greeting->identity.incarnation, group.epoch};
}

void Cluster::send(std::size_t index, Pending& pending, const Request* request) {
  const std::uint64_t id = pending.id;
  pending.sent = true;
  if (request == nullptr) {
    servers_[index].link->ask(BriefBeats{place(index), pending.beats->list},
                              [this, index, id](const Told& told) { on_noted(index, id, told); });
    return;
  }
  servers_[index].link->request(
      place(index), pending.asker->name, *request,
      [this, id](const Reply& reply) { on_reply(id % kServersMax, id, reply); });
}

void Cluster::send(std::size_t index, const LockAndClient& key, Watched& watched) {
  watched.asked[index] = true;
  servers_[index].link->watch(place(index), key.first, key.second,
                              [this, index, handler = watched.handler](const Answer& answer) {
                                if (answer.state.promised.epoch == group()->epoch.value) {
                                  handler(index, answer);
                                }
                              });
}

void Cluster::watch(const std::string& name, const ClientId& client, NewsHandler handler) {
  unwatch(name, client);
  const auto at = watched_
                      .emplace(LockAndClient(name, client),
                               Watched{std::move(handler), std::vector<bool>(servers_.size())})
                      .first;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (takes_requests(index)) {
      send(index, at->first, at->second);
    }
  }
}

void Cluster::unwatch(const std::string& name, const ClientId& client) {
  const auto at = watched_.find({name, client});
  if (at == watched_.end()) {
    return;
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (at->second.asked[index]) {
      servers_[index].link->unwatch(name, client);
    }
  }
  watched_.erase(at);
}

std::optional<Cluster::Pending> Cluster::take_pending(std::size_t index, std::uint64_t id) {
  auto& pending = servers_[index].pending;
  const auto at = pending.empty() || pending.front().id == id
                      ? pending.begin()
                      : std::ranges::lower_bound(pending, id, {}, &Pending::id);
  if (at == pending.end() || at->id != id) {
    return std::nullopt;
  }
  Pending taken = std::move(*at);
  pending.erase(at);
  return taken;
}

// A server that refuses the epoch is reconnected, to learn which epoch it is in now.
bool Cluster::holds_back(std::size_t index, std::uint64_t id, const Fault& fault) {
  Server& server = servers_[index];
  if (fault.kind != FaultKind::not_member) {
    return false;
  }
  const bool has_epochs = options_.config.servers[index].kind != ServerEntry::Kind::etcd;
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
    }
  }
  std::erase_if(server.pending,
                [](const Pending& pending) { return pending.held_back != nullptr; });
}

void Cluster::on_reply(std::size_t index, std::uint64_t id, const Reply& reply) {
  Server& server = servers_[index];
  server.silent = 0;
  if (const auto* fault = std::get_if<Fault>(&reply);
      fault != nullptr && holds_back(index, id, *fault)) {
    return;
  }
  const auto taken = take_pending(index, id);
  if (!taken) {
    return;
  }
  const Pending& pending = *taken;
  const auto& [name, tell] = *pending.asker;
  const auto* answer = std::get_if<Answer>(&reply);
  if (answer != nullptr && answer->state.promised.epoch != group()->epoch.value) {
    tell(index, pending.attempt,
         Fault{
             FaultKind::corrupt,
             server.shown + ": its reply is for a different list of servers; run dex-lock doctor"});
    return;
  }
  if (const auto* fault = std::get_if<Fault>(&reply)) {
    if (server.faults.size() >= kFaultsMax && !server.faults.contains(name)) {
      server.faults.erase(server.faults.begin());
    }
    server.faults[name] = *fault;
    if (fault->kind == FaultKind::denied) {
      server.failed_at = runtime_.steady_now();
    }
  } else if (const auto known = server.faults.find(name);
             known != server.faults.end() &&
             (!pending.reads || known->second.kind == FaultKind::denied)) {
    server.faults.erase(known);
  }
  tell(index, pending.attempt, reply);
}

// What a fault means for a lock, the answer to its own heartbeat tells.
void Cluster::on_noted(std::size_t index, std::uint64_t id, const Told& told) {
  Server& server = servers_[index];
  server.silent = 0;
  const auto* fault = std::get_if<Fault>(&told);
  server.refuses_many_beats |= fault != nullptr && fault->kind == FaultKind::refused;
  if (const auto taken = take_pending(index, id)) {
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
  auto& pending = servers_[index].pending;
  const auto now = runtime_.steady_now();
  while (!pending.empty() && (!only_expired || pending.front().expires <= now)) {
    fail_later(index, pending.front(), {FaultKind::unreachable, why});
    pending.pop_front();
  }
}

}  // namespace dexlock
