#include "sim/etcd/etcd_cluster.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "protocol/record/quorum.hpp"
#include "sim/base/message_text.hpp"

namespace dexlock::sim {

EtcdCluster::EtcdCluster(Simulation& sim)
    : sim_(sim), store_(sim), members_(sim.scenario.members) {}

bool EtcdCluster::has_leader() const {
  const auto up = static_cast<std::size_t>(std::ranges::count_if(members_, &Member::is_up));
  return up >= majority(members_.size()) && sim_.now() >= leader_from_;
}

Nanoseconds EtcdCluster::draw_commit() {
  return between(sim_.random, std::chrono::microseconds(1), sim_.scenario.commit_max);
}

// Returns the revision that a member shows if it does not consult the leader.
std::int64_t EtcdCluster::draw_view(std::size_t member) {
  std::int64_t& applied = members_[member].applied;
  const auto lag = static_cast<std::uint64_t>(store_.revision() - applied);
  const bool lags = !sim_.scenario.calm && sim_.fault(500'000);
  applied += static_cast<std::int64_t>(lags ? sim_.random.below(lag + 1) : lag);
  return applied;
}

void EtcdCluster::send(Call call) {
  const Fate fate = sim_.network.fate(call.host, call.member, Direction::to_server);
  const Nanoseconds delay = sim_.network.delay(call.host, call.member);
  if (fate == Fate::noticed) {
    sim_.after(delay, [fail = std::move(call.fail)] { fail("no connection"); });
  } else if (fate == Fate::arrives) {
    sim_.after(delay,
               [this, call = std::move(call)]() mutable { await_processor(std::move(call)); });
  }
}

void EtcdCluster::require_logins(Nanoseconds cost) {
  login_cost_ = cost;
  token_ = "token";
  while (processors_.size() < members_.size()) {
    processors_.emplace_back(sim_);
  }
}

void EtcdCluster::await_processor(Call call) {
  if (processors_.empty()) {
    arrive(std::move(call));
    return;
  }
  logins_ += call.is_login ? 1 : 0;
  const Nanoseconds cost = call.is_login ? login_cost_ : std::chrono::microseconds(500);
  EtcdProcessor& processor = processors_[call.member];
  processor.run(cost, [this, call = std::move(call)]() mutable { arrive(std::move(call)); });
}

void EtcdCluster::arrive(Call call) {
  if (!members_[call.member].is_up) {
    if (happens(sim_.random, sim_.scenario.told_unreachable)) {
      reply(call, [fail = call.fail] { fail("connection refused"); });
    }
  } else if (call.needs_leader && !has_leader()) {
    held_.push_back(std::move(call));
  } else if (sim_.fault(sim_.scenario.crash_in_write)) {
    if (happens(sim_.random, 500'000)) {
      call.execute();
    }
    crash(call.member);
  } else {
    reply(call, call.execute());
  }
  send_changes();
}

void EtcdCluster::reply(const Call& call, Action deliver) {
  const Fate fate = sim_.network.fate(call.host, call.member, Direction::to_client);
  if (fate == Fate::noticed) {
    deliver = [fail = call.fail] { fail("the connection was closed"); };
  }
  if (fate != Fate::lost) {
    const Nanoseconds commit = draw_commit();
    sim_.after(commit + sim_.network.delay(call.host, call.member), std::move(deliver));
  }
}

// The new leader executes some of these calls and silently drops the others.
void EtcdCluster::execute_held_calls() {
  for (const Call& call : std::exchange(held_, {})) {
    if (happens(sim_.random, 600'000)) {
      reply(call, call.execute());
    }
  }
  send_changes();
}

std::expected<EtcdOutcome, EtcdTrouble> EtcdCluster::transact(std::size_t host, std::size_t member,
                                                              const EtcdTxn& txn) {
  const auto full = [this] {
    sim_.counts.add(Seen::writes_failed);
    return std::unexpected(EtcdTrouble{EtcdTrouble::Kind::full, "database space exceeded"});
  };
  // etcd can also report the alarm for a change that it has made.
  const bool has_alarm = !txn.reads() && sim_.now() < alarm_until_;
  if (has_alarm && happens(sim_.random, 700'000)) {
    return full();
  }
  const bool is_local = txn.serializable_from != 0;
  auto outcome = is_local ? store_.read_at(draw_view(member), txn.ranges) : store_.transact(txn);
  if (!outcome) {
    return std::unexpected(EtcdTrouble{EtcdTrouble::Kind::no_lease, "lease not found"});
  }
  members_[member].applied = outcome->revision;
  sim_.counts.add(Seen::etcd_transactions);
  sim_.counts.add(Seen::etcd_stale_reads, outcome->revision < store_.revision() ? 1 : 0);
  if (!txn.reads()) {
    sim_.counts.add(outcome->succeeded ? Seen::etcd_changes : Seen::etcd_races_lost);
  }
  sim_.trace([&] {
    return "etcd " + std::to_string(member) + " <- c" + std::to_string(host) + ' ' + txn_text(txn) +
           (outcome->succeeded ? ": done" : ": not done") + ", revision " +
           std::to_string(outcome->revision);
  });
  if (has_alarm) {
    return full();
  }
  return std::move(*outcome);
}

void EtcdCluster::watch(const StreamPointer& stream, std::int64_t id, std::string key,
                        std::int64_t from) {
  send_on(stream, [this, stream, id, key = std::move(key), from] {
    const std::int64_t view = draw_view(stream->member);
    stream->watches[id] = {key, from == 0 ? view + 1 : from};
    send_event(stream, {.kind = EtcdNews::Kind::watching, .watch = id, .revision = view});
    send_changes();
  });
}

void EtcdCluster::unwatch(const StreamPointer& stream, std::int64_t id) {
  send_on(stream, [stream, id] { stream->watches.erase(id); });
}

void EtcdCluster::send_on(const StreamPointer& stream, Action on_arrival) {
  if (sim_.network.fate(stream->host, stream->member, Direction::to_server) != Fate::arrives) {
    end(stream);
    return;
  }
  stream->last_request =
      std::max(stream->last_request, sim_.now() + sim_.network.delay(stream->host, stream->member));
  sim_.schedule.add(stream->last_request, [this, stream, on_arrival = std::move(on_arrival)] {
    if (!members_[stream->member].is_up || !has_leader()) {
      end(stream);
    } else if (stream->is_open) {
      on_arrival();
    }
  });
}

void EtcdCluster::send_event(const StreamPointer& stream, EtcdNews news) {
  if (sim_.network.fate(stream->host, stream->member, Direction::to_client) != Fate::arrives) {
    end(stream);
  }
  if (stream->is_open) {
    const Nanoseconds sent = sim_.now() + draw_commit();
    stream->last_event =
        std::max(stream->last_event, sent + sim_.network.delay(stream->host, stream->member));
    sim_.schedule.add(stream->last_event,
                      [stream, news = std::move(news)] { stream->deliver(news); });
  }
}

void EtcdCluster::send_changes() {
  std::erase_if(streams_, [](const StreamPointer& stream) { return !stream->is_open; });
  for (const StreamPointer& stream : streams_) {
    for (auto at = stream->watches.begin(); at != stream->watches.end();) {
      auto& [id, watch] = *at;
      const auto change = store_.last_change(watch.key, watch.next);
      watch.next = std::max(watch.next, store_.revision() + 1);
      const bool is_compacted = change && sim_.fault(sim_.scenario.write_error);
      if (is_compacted) {
        sim_.counts.add(Seen::etcd_compactions);
        send_event(stream, {.kind = EtcdNews::Kind::missed, .watch = id});
      } else if (change) {
        sim_.counts.add(Seen::pushes);
        std::int64_t& applied = members_[stream->member].applied;
        applied = std::max(applied, change->mod_revision);
        send_event(stream, {EtcdNews::Kind::changed, id, change->value, change->mod_revision,
                            kEtcdClusterId});
      }
      at = is_compacted ? stream->watches.erase(at) : std::next(at);
    }
  }
}

// The client may need some time to notice that its connection is dead.
void EtcdCluster::end(const StreamPointer& stream) {
  if (std::exchange(stream->is_open, false)) {
    sim_.counts.add(Seen::etcd_streams_lost);
    const Nanoseconds noticed =
        sim_.now() + between(sim_.random, std::chrono::microseconds(1), std::chrono::seconds(3));
    sim_.schedule.add(std::max(stream->last_event, noticed),
                      [stream] { stream->deliver({.kind = EtcdNews::Kind::over}); });
  }
}

void EtcdCluster::break_streams() {
  for (const StreamPointer& stream : streams_) {
    end(stream);
  }
}

void EtcdCluster::elect_leader() {
  sim_.trace([] { return "etcd has no leader"; });
  sim_.counts.add(Seen::etcd_elections);
  leader_from_ =
      sim_.now() + between(sim_.random, std::chrono::milliseconds(1), sim_.scenario.election_max);
  sim_.schedule.add(leader_from_, [this] {
    if (!has_leader()) {
      return;
    }
    for (leader_ = sim_.random.below(members_.size()); !members_[leader_].is_up;) {
      leader_ = (leader_ + 1) % members_.size();
    }
    sim_.trace([&] { return "etcd " + std::to_string(leader_) + " is the leader"; });
    store_.on_new_leader();
    execute_held_calls();
  });
}

void EtcdCluster::crash(std::size_t member) {
  if (!std::exchange(members_[member].is_up, false)) {
    return;
  }
  sim_.trace([&] { return "etcd " + std::to_string(member) + " crashes"; });
  sim_.counts.add(Seen::machine_crashes);
  std::erase_if(held_, [&](const Call& call) { return call.member == member; });
  for (const StreamPointer& stream : streams_) {
    if (stream->member == member) {
      end(stream);
    }
  }
  if (member == leader_ || !has_leader()) {
    elect_leader();
  }
  sim_.repair_later(sim_.scenario.down_max, [this, member] {
    const bool needs_election = !has_leader() && sim_.now() >= leader_from_;
    members_[member].is_up = true;
    if (needs_election) {
      elect_leader();
    }
  });
}

void EtcdCluster::raise_alarm() {
  sim_.trace([] { return "etcd is out of space"; });
  alarm_until_ =
      sim_.now() + between(sim_.random, std::chrono::milliseconds(1), sim_.scenario.down_max);
}

void EtcdCluster::remove(const EtcdRange& keys) {
  sim_.trace([&] { return "an operator removes " + keys.key; });
  static_cast<void>(store_.transact({.deletes = {{keys.key, keys.end}}}));
  send_changes();
}

void EtcdCluster::restore() {
  store_.restore();
  sim_.trace([&] { return "etcd is restored to revision " + std::to_string(store_.revision()); });
  sim_.counts.add(Seen::etcd_restores);
  for (Member& member : members_) {
    member.applied = store_.revision();
  }
  break_streams();
}

void EtcdCluster::heal() {
  alarm_until_ = {};
  leader_from_ = sim_.now();
  execute_held_calls();
}

}  // namespace dexlock::sim
