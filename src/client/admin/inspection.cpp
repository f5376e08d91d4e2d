#include "client/admin/inspection.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

#include "client/engine/cluster.hpp"
#include "client/link/server_link.hpp"
#include "lock/invariant.hpp"
#include "lock/quorum.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// How often it is looked who has been silent for too long.
constexpr milliseconds kLook{50};
// A server that is down is not tried more often.
constexpr milliseconds kReopen{3'000};

}  // namespace

Inspection::Inspection(Config config, const std::optional<HostMemory>& memory, const Limits& limits,
                       ConnectionPool* pool)
    : config_(std::move(config)),
      remembered_(memory ? memory->group() : std::nullopt),
      limits_(limits),
      timer_(loop_),
      assembly_(shown_names(config_), remembered_, group_digest),
      pool_(pool),
      memory_(memory) {
  make_links();
}

void Inspection::make_links() {
  for (const Server& server : servers_) {
    server.link->close();
  }
  servers_ = std::vector<Server>(config_.servers.size());
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    servers_[index].shown = config_.servers[index].shown;
    servers_[index].link = make_server_link(
        loop_, config_, index,
        {.on_greeting = [this,
                         index](const LinkGreeting& greeting) { on_greeting(index, greeting); },
         .on_down = [this, index](Error why) { on_down(index, std::move(why)); }},
        {.pool = pool_, .etcd_file = memory_ ? memory_->etcd_file() : StatePath(), .looks = true});
  }
}

Inspection::~Inspection() {
  for (const Server& server : servers_) {
    if (server.connected && server.asked == 0) {
      server.link->keep();
    }
  }
}

void Inspection::connect() {
  open_all();
  const auto there = memory_ ? assembly_.moved_to() : std::nullopt;
  if (auto entries = parse_server_entries(there ? there->addresses : std::vector<std::string>());
      entries && !entries->empty()) {
    config_.servers = std::move(*entries);
    assembly_ = Assembly(*there, group_digest);
    memory_->members().note(*there, true);
    make_links();
    open_all();
  }
}

void Inspection::start_connecting() {
  const auto now = Clock::now();
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    Server& server = servers_[index];
    if (std::exchange(server.outdated, false)) {
      server.link->close();
      server.connected = false;
      server.opened.reset();
    }
    // The handshake may predate the current epoch. A dashboard may also predate the group itself.
    const auto& group = assembly_.group();
    const bool may_have_joined = memory_ || (group && group->epoch.value > 1);
    if (server.connected && may_have_joined && !assembly_.votes(index) &&
        now - *server.opened >= kReopen) {
      server.link->close();
      server.connected = false;
    }
    const bool tried_just_now = server.opened && now - *server.opened < kReopen;
    if (!server.connected && !server.opening && !tried_just_now) {
      server.opening = true;
      server.greeted_after.reset();
      server.opened = now;
      server.heard = now;
      server.link->open();
    }
  }
}

void Inspection::open_all() {
  const auto start = Clock::now();
  start_connecting();
  std::optional<Clock::duration> grace;
  run_until([&] {
    const auto now = Clock::now();
    if (limits_.grace && !grace && (majority_votes() || (memory_ && assembly_.moved_to()))) {
      grace = grace_after(now - start);
    }
    return now >= start + limits_.connect || std::ranges::none_of(servers_, [&](const Server& one) {
             return one.opening && (!grace || now - one.heard < *grace);
           });
  });
}

Inspection::Clock::duration Inspection::grace_after(Clock::duration took) const {
  return std::max<Clock::duration>(limits_.grace.value_or(milliseconds(0)), 2 * took);
}

bool Inspection::majority_votes() const {
  std::size_t votes = 0;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    votes += voter(index) ? 1U : 0U;
  }
  return votes >= majority(servers_.size());
}

bool Inspection::majority_has_answered() const {
  std::size_t answered = 0;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const Server& server = servers_[index];
    answered += voter(index) && server.answered && !server.faulted && server.asked == 0 ? 1U : 0U;
  }
  return answered >= majority(servers_.size());
}

void Inspection::on_greeting(std::size_t index, const LinkGreeting& greeting) {
  Server& server = servers_[index];
  server.greeted_after = Clock::now() - *server.opened;
  server.connected = true;
  server.opening = false;
  server.greeting = greeting;
  server.down.reset();
  server.heard = Clock::now();
  // The steps to form a group are left to those who want a lock.
  for (const GroupStep& step : assembly_.on_identity(index, greeting.identity)) {
    if (step.kind == GroupStep::Kind::look) {
      Server& other = servers_[step.server];
      if (other.asked > 0) {  // a new connection would lose the answers
        on_down(step.server, Error{Errc::no_quorum, other.shown + ": reconnecting"});
        continue;
      }
      other.opening = true;
      other.heard = Clock::now();
      servers_[step.server].link->change_group(step, [this, step](const Result<Group>& seen) {
        if (!seen) {
          on_down(step.server, seen.error());
        }
      });
    }
  }
}

void Inspection::on_down(std::size_t index, Error why) {
  Server& server = servers_[index];
  server.connected = false;
  server.opening = false;
  server.asked = 0;
  server.waiting.clear();
  server.link->close();
  assembly_.on_down(index, why.text);
  server.down = std::move(why);
}

milliseconds Inspection::limit_for(const Server& server) const {
  return server.opening ? std::max(limits_.answer, limits_.login) : limits_.answer;
}

void Inspection::give_up(std::size_t index, const std::string& why) {
  const Server& server = servers_[index];
  const std::chrono::duration<double> limit = limit_for(server);
  drop(index, fmt::format("{} within {:g} s{}", why, limit.count(),
                          server.opening ? server.link->instead_of_greeting() : ""));
}

void Inspection::drop(std::size_t index, const std::string& why) {
  on_down(index, Error{Errc::no_quorum, servers_.at(index).shown + ": " + why});
}

void Inspection::ask(std::size_t index, Question question, ToldHandler handler) {
  put(index, [this, index, question = std::move(question), handler = std::move(handler)] {
    servers_[index].link->ask(question, [this, index, handler](const Told& told) {
      on_answer(index, std::get_if<Fault>(&told));
      handler(told);
      pump(index);
    });
  });
}

void Inspection::change_group(std::size_t index, GroupStep step, GroupHandler handler) {
  put(index, [this, index, step = std::move(step), handler = std::move(handler)] {
    servers_[index].link->change_group(step, [this, index, handler](const Result<Group>& stands) {
      on_answer(index, nullptr);
      handler(stands);
      pump(index);
    });
  });
}

void Inspection::read(std::size_t index, const std::string& name, ReplyHandler handler) {
  put(index, [this, index, name, handler = std::move(handler)] {
    servers_[index].link->request(place(index), name, Read{},
                                  [this, index, handler](const Reply& reply) {
                                    on_answer(index, std::get_if<Fault>(&reply));
                                    handler(reply);
                                    pump(index);
                                  });
  });
}

void Inspection::put(std::size_t index, std::function<void()> send) {
  Server& server = servers_.at(index);
  if (!server.connected) {
    return;
  }
  if (server.asked == 0) {
    server.heard = Clock::now();
  }
  server.waiting.push_back(std::move(send));
  pump(index);
}

void Inspection::pump(std::size_t index) {
  Server& server = servers_[index];
  while (server.connected && !server.waiting.empty() && server.asked < kAskedAtOnce) {
    const auto send = std::move(server.waiting.front());
    server.waiting.pop_front();
    ++server.asked;
    send();
  }
}

void Inspection::on_answer(std::size_t index, const Fault* fault) {
  Server& server = servers_[index];
  --server.asked;
  server.answered = true;
  server.faulted = server.faulted || fault != nullptr;
  server.heard = Clock::now();
  server.outdated = server.outdated || (fault != nullptr && fault->kind == FaultKind::not_member);
}

void Inspection::settle() {
  const auto start = Clock::now();
  std::optional<Clock::duration> grace;
  run_until([&] {
    if (limits_.grace && majority_has_answered()) {
      const auto now = Clock::now();
      grace = grace.value_or(grace_after(now - start));
      for (std::size_t index = 0; index < servers_.size(); ++index) {
        if (servers_[index].asked > 0 && now - servers_[index].heard >= *grace) {
          drop(index, "no answer yet (a majority has already answered)");
        }
      }
    }
    return std::ranges::all_of(
        servers_, [](const Server& server) { return server.asked == 0 && server.waiting.empty(); });
  });
  for (Server& server : servers_) {
    server.answered = false;
    server.faulted = false;
  }
}

void Inspection::pause(milliseconds length) {
  const auto end = Clock::now() + length;
  run_until([end] { return Clock::now() >= end; });
}

void Inspection::run_until(const std::function<bool()>& done) {
  look_at_clock();
  while (!done() && !stopped_) {
    loop_.restart();
    const auto before = Clock::now();
    loop_.run_one();
    note_progress(Clock::now() - before);
  }
  timer_.cancel();
}

// The timer ends every wait after kLook. If a turn took much longer, this process was busy or
// paused, and that time does not count against the servers.
void Inspection::note_progress(Clock::duration turn) {
  for (Server& server : servers_) {
    const std::uint64_t progress = server.link->progress();
    if (std::exchange(server.progress, progress) < progress) {
      server.heard = Clock::now();
    } else if (turn > 4 * kLook) {
      server.heard = std::min(server.heard + turn - kLook, Clock::now());
    }
  }
}

void Inspection::look_at_clock() {
  timer_.expires_after(kLook);
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (error) {
      return;
    }
    const auto now = Clock::now();
    for (std::size_t index = 0; index < servers_.size(); ++index) {
      const Server& server = servers_[index];
      if (now - server.heard < limit_for(server)) {
        continue;
      }
      if (server.opening) {
        give_up(index, "no handshake from a lock server");
      } else if (server.connected && server.asked > 0) {
        give_up(index, "no answer");
      }
    }
    look_at_clock();
  });
}

void Inspection::stop() {
  stopped_ = true;
  boost::asio::post(loop_, [] {});
}

bool Inspection::voter(std::size_t index) const {
  return servers_.at(index).connected && assembly_.votes(index) &&
         assembly_.fatal_problem() == nullptr;
}

Where Inspection::place(std::size_t index) const {
  const ServerIdentity& identity = servers_.at(index).greeting->identity;
  INVARIANT(identity.proposed.has_value());
  return {identity.proposed->id, identity.incarnation, identity.proposed->epoch};
}

}  // namespace dexlock
