#include "client/backends/etcd/etcd_watcher.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/backoff.hpp"
#include "client/backends/etcd/rules/etcd_acceptor.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// Who gets the lock at once needs no stream.
constexpr milliseconds kEtcdWatchDelay{50};
// Who wants the lock again so soon goes on watching.
constexpr std::chrono::seconds kEtcdLinger{2};
constexpr milliseconds kEtcdFirstReopen{100};
constexpr std::uint32_t kEtcdReopenDoublings = 5;
constexpr milliseconds kEtcdReadAgain{1000};  // what could not be read

// So many of those in line hear of every change: if the first is dead the next are ready.
constexpr std::size_t kNextInLine = 3;

void set_unless_pending(Timer& timer, milliseconds delay) {
  if (timer.expiry() == SteadyTime::max()) {
    timer.set_after(delay);
  }
}

}  // namespace

bool EtcdWatcher::lists_one_of(const Value& record, const Watched& watched) {
  return record && std::ranges::any_of(watched.clients, [&](const auto& one) {
           return record->find(one.first) != nullptr;
         });
}

EtcdWatcher::EtcdWatcher(Runtime& runtime, EtcdCalls& calls, EtcdRequests& requests,
                         std::string locks)
    : runtime_(runtime),
      calls_(calls),
      requests_(requests),
      locks_(std::move(locks)),
      connect_timer_(runtime, [this] { connect(); }),
      sweep_timer_(runtime, [this] { sweep(); }) {}

void EtcdWatcher::watch(const Where& where, const std::string& name, const ClientId& client,
                        Link::AnswerHandler handler) {
  Watched& watched = watched_[name];
  watched.where = where;
  watched.clients[client] = std::move(handler);
  if (watched.id == 0) {
    set_unless_pending(connect_timer_, kEtcdWatchDelay);
  } else if (const EtcdSight* known = requests_.sight(name)) {  // as the stream has told it
    runtime_.post(alive_.only([this, name, client, known = Answer{Verdict::state, shown(*known)}] {
      tell_one(name, client, known);
    }));
  } else {
    read(name, watched);
  }
}

void EtcdWatcher::unwatch(const std::string& name, const ClientId& client) {
  const auto at = watched_.find(name);
  if (at == watched_.end() || at->second.clients.erase(client) == 0 ||
      !at->second.clients.empty()) {
    return;
  }
  if (at->second.id == 0) {
    watched_.erase(at);
    return;
  }
  at->second.left = runtime_.steady_now();
  set_unless_pending(sweep_timer_, kEtcdLinger);
}

void EtcdWatcher::sweep() {
  const auto since = runtime_.steady_now() - kEtcdLinger;
  std::erase_if(watched_, [&](const auto& one) {
    const Watched& watched = one.second;
    if (!watched.clients.empty() || watched.left > since) {
      return false;
    }
    if (stream_ && watched.id != 0) {
      stream_->unwatch(watched.id);
      names_.erase(watched.id);
    }
    return true;
  });
  if (std::ranges::any_of(watched_, [](const auto& one) { return one.second.clients.empty(); })) {
    set_unless_pending(sweep_timer_, kEtcdLinger);
  }
}

void EtcdWatcher::look_now(const std::string& name) {
  const auto at = watched_.find(name);
  if (at != watched_.end() && at->second.id == 0 && failures_ == 0) {
    const EtcdSight* known = requests_.sight(name);
    at->second.from = known == nullptr ? 0 : known->revision + 1;
    connect();
  }
}

void EtcdWatcher::left(std::size_t endpoint) {
  if (stream_ && endpoint == endpoint_) {
    reopen(milliseconds(0));
  }
}

void EtcdWatcher::connect() {
  if (watched_.empty()) {
    return;
  }
  if (!stream_) {
    endpoint_ = calls_.endpoint();
    stream_ =
        calls_.open_stream(alive_.only([this, generation = ++generation_](const EtcdNews& news) {
          if (generation == generation_) {
            on_news(news);
          }
        }));
  }
  for (auto& [name, watched] : watched_) {
    if (watched.id == 0) {
      watched.id = next_id_++;
      names_[watched.id] = name;
      stream_->watch(watched.id, locks_ + name, watched.from);
    }
  }
}

void EtcdWatcher::reopen(milliseconds delay) {
  stream_.reset();
  ++generation_;
  names_.clear();
  for (auto& [_, watched] : watched_) {
    watched.id = watched.from = 0;
  }
  set_unless_pending(connect_timer_, delay);
}

void EtcdWatcher::on_news(const EtcdNews& news) {
  const bool strange = news.kind == EtcdNews::Kind::changed && !calls_.is_credible(news);
  if (news.kind == EtcdNews::Kind::over || strange) {
    const std::size_t ended = endpoint_;
    reopen(doubled(kEtcdFirstReopen, failures_++, kEtcdReopenDoublings));
    calls_.leave(ended);
    return;
  }
  const auto at = names_.find(news.watch);
  if (at == names_.end()) {
    return;
  }
  failures_ = 0;
  const std::string name = at->second;
  Watched& watched = watched_.at(name);
  if (news.kind == EtcdNews::Kind::missed) {
    watch_anew(watched, kEtcdFirstReopen);
    return;
  }
  if (news.kind == EtcdNews::Kind::watching) {
    if (watched.from == 0) {
      read(name, watched, news.revision);
    } else if (news.revision >= watched.from) {
      // What has changed before that etcd would tell some time later.
      stream_->unwatch(watched.id);
      names_.erase(watched.id);
      watched.id = watched.from = 0;
      connect();
    }
    return;
  }
  const bool learnt = requests_.learn(watched.where, name, news.value, news.revision);
  const EtcdSight* known = requests_.sight(name);
  // Who has been handed the lock has to know who came to wait meanwhile.
  if (!learnt || (!watched.listed && lists_one_of(known->durable.value, watched))) {
    read(name, watched, news.revision);
  } else if (concerns(*known, watched)) {
    tell(name, Answer{Verdict::state, shown(*known)});
  }
}

// It is read then.
void EtcdWatcher::watch_anew(Watched& watched, milliseconds delay) {
  if (watched.id != 0) {
    names_.erase(watched.id);
    watched.id = watched.from = 0;
    set_unless_pending(connect_timer_, delay);
  }
}

bool EtcdWatcher::concerns(const EtcdSight& sight, const Watched& watched) {
  const Value& record = sight.durable.value;
  if (!record || record->is_free() || watched.listed) {
    return true;
  }
  const std::vector<Ticket>& waiting = sight.soft.tickets;  // senior first
  return std::ranges::any_of(watched.clients, [&](const auto& one) {
    const auto at = std::ranges::find(waiting, one.first,
                                      [](const Ticket& ticket) { return ticket.claim.client; });
    const auto rank = static_cast<std::size_t>(at - waiting.begin());
    return record->find(one.first) != nullptr || at == waiting.end() || rank < kNextInLine;
  });
}

void EtcdWatcher::read(const std::string& name, Watched& watched, std::int64_t told_from) {
  if (std::exchange(watched.reads, true)) {
    watched.changed = true;
    return;
  }
  watched.changed = false;
  requests_.ask(watched.where, name, Read{},
                alive_.only([this, name](const Reply& reply) { on_read(name, reply); }), told_from);
}

void EtcdWatcher::on_read(const std::string& name, const Reply& reply) {
  const auto at = watched_.find(name);
  if (at == watched_.end()) {
    return;
  }
  at->second.reads = false;
  if (at->second.changed) {
    read(name, at->second);
  }
  if (const auto* answer = std::get_if<Answer>(&reply)) {
    tell(name, *answer);
  } else if (!at->second.reads) {
    if (stream_ && at->second.id != 0) {
      stream_->unwatch(at->second.id);
    }
    watch_anew(at->second, kEtcdReadAgain);
  }
}

void EtcdWatcher::tell(const std::string& name, const Answer& answer) {
  Watched& watched = watched_.at(name);
  std::vector<ClientId> clients;
  for (const auto& [client, _] : watched.clients) {
    clients.push_back(client);
  }
  watched.listed = lists_one_of(answer.state.value, watched);
  for (const auto alive = alive_.watch(); const ClientId& one : clients) {
    tell_one(name, one, answer);
    if (!*alive) {
      return;
    }
  }
}

void EtcdWatcher::tell_one(const std::string& name, const ClientId& client, const Answer& answer) {
  const auto at = watched_.find(name);
  if (at == watched_.end()) {
    return;
  }
  if (const auto one = at->second.clients.find(client); one != at->second.clients.end()) {
    const Link::AnswerHandler handler = one->second;  // it may end the watch
    handler(answer);
  }
}

}  // namespace dexlock
