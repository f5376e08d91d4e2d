#include "sim/judge/checkers.hpp"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <tuple>

#include "protocol/record/key_archive.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock::sim {

RegisterCheckers::RegisterCheckers(Checkers& all, LockCheckers& lock, std::size_t members)
    : registers(members, all.findings),
      evictions(all.scenario.clocks != ClockFaults::unbounded, all.findings),
      offers(all.findings),
      linearizable(all.findings),
      queue(members,
            {.asked = has_judged_queue(all.scenario),
             .strict = !all.scenario.sticky_promises,
             .lag = decision_lag(all.scenario)},
            all.findings),
      all_(all),
      lock_(lock),
      proposals_(all.scenario.members != 0, registers, linearizable, offers) {}

void RegisterCheckers::on_sent(const Peer& peer, const Request& request) {
  const Nanoseconds now = all_.now();
  const bool is_first = proposals_.on_sent(peer, request, now);
  if (const auto* beat = std::get_if<Heartbeat>(&request)) {
    evictions.on_beat_sent(beat->token, beat->beat, peer.members, now);
  } else if (const auto* fast = std::get_if<Fast>(&request)) {
    lock_.abandoned.on_request(fast->asker);
  } else if (const auto* post = std::get_if<Post>(&request); post != nullptr && !post->remove) {
    lock_.abandoned.on_ticket(post->ticket);
    all_.on_ticket(post->ticket);
  } else if (const auto* accept = std::get_if<Accept>(&request); accept != nullptr && is_first) {
    queue.on_proposed(accept->ballot, accept->value, now);
  } else if (const auto* prepare = std::get_if<Prepare>(&request); prepare != nullptr && is_first) {
    queue.on_prepared(prepare->ballot, now);
    if (prepare->intent == Intent::evict) {
      all_.counts.add(Seen::evictions_sent);
      evictions.on_evict_sent(*prepare, now);
      offers.on_evict_sent(*prepare);
    }
  }
}

void RegisterCheckers::on_received(const Peer& peer, const SentRequest& sent,
                                   const Answer& answer) {
  evictions.on_boot_shown(answer.state.boot, all_.now());
  proposals_.on_received(peer, sent, answer, all_.now());
}

void RegisterCheckers::on_ticket_removed(const Peer& peer, Epoch epoch, const Ticket& ticket,
                                         const Ballot& promised) {
  lock_.abandoned.on_ticket_removed(ticket.claim.client, epoch, peer.member, peer.members,
                                    promised);
}

bool RegisterCheckers::on_vote(std::size_t member, const Ballot& ballot, const Record& value) {
  const Nanoseconds now = all_.now();
  queue.on_vote(value, now);
  evictions.on_vote(value);
  lock_.on_vote(value);
  const bool is_chosen = registers.on_vote(member, ballot, value, now);
  // With faulty clocks, a successor can still claim the lock after an eviction has failed.
  if (is_chosen || all_.scenario.clocks != ClockFaults::unbounded) {
    offers.on_stored(ballot, value, now);
  }
  if (!is_chosen) {
    return false;
  }
  evictions.on_chosen(ballot, value, now);
  queue.on_chosen(value, now);
  lock_.abandoned.on_chosen(ballot, value);
  lock_.on_chosen(value);
  return true;
}

void RegisterCheckers::on_applied(std::size_t member, const Request& request, const Step& step,
                                  const Durable& durable) {
  const Nanoseconds now = all_.now();
  Counts& counts = all_.counts;
  registers.on_durable(member, durable, now);
  if (step.verdict == Verdict::two_values) {
    all_.findings.add(now, "ballots", "two values were proposed under one ballot");
  } else if (const auto* accept = std::get_if<Accept>(&request)) {
    counts.add(Seen::accepts);
    if (step.verdict == Verdict::accepted) {
      on_vote(member, accept->ballot, accept->value);
    }
  } else if (const auto* fast = std::get_if<Fast>(&request);
             fast != nullptr && step.durable_changed) {
    // The first vote for a value is the earliest time at which its change can take effect.
    counts.add(Seen::fast_votes);
    Ballot parent = durable.accepted;
    parent.fast = 0;
    linearizable.on_fast_vote(durable.accepted, fast->op, registers.value_at(parent),
                              durable.value);
    counts.add(Seen::fast_chosen, on_vote(member, durable.accepted, durable.value) ? 1 : 0);
  } else if (const auto* post = std::get_if<Post>(&request)) {
    queue.on_posted(member, post->ticket, post->remove, now);
  } else if (const auto* beat = std::get_if<Heartbeat>(&request)) {
    counts.add(step.verdict == Verdict::beating  ? Seen::beats_taken
               : step.verdict == Verdict::fenced ? Seen::beats_fenced
               : step.verdict == Verdict::behind ? Seen::beats_behind
                                                 : Seen::beats_gone);
    if (step.verdict == Verdict::beating) {
      evictions.on_beat_acknowledged(member, beat->token, beat->beat, now);
    }
  } else if (step.verdict == Verdict::promise) {
    counts.add(Seen::promises);
  } else if (step.verdict == Verdict::alive) {
    counts.add(Seen::victims_alive);
  }
}

void RegisterCheckers::on_removed(std::size_t member, const Durable& durable) {
  registers.on_removed(member, Epoch{durable.promised.epoch});
  linearizable.on_removed(durable.value);
  evictions.on_pruned(make_token(Epoch{durable.promised.epoch}, durable.value->count));
}

LockCheckers::LockCheckers(Checkers& all)
    : abandoned(all.findings),
      holds(all.scenario.capacity, all.scenario.clocks != ClockFaults::unbounded, all.findings),
      idle(longest_idle(all.scenario), all.findings),
      jobs(all.findings),
      reservations(all.findings),
      outcomes(all.scenario.prunes || all.scenario.idle.count() != 0, all.findings),
      all_(all) {}

void LockCheckers::check_hold(std::size_t user) {
  const auto mine = users.at(user)();
  if (!mine) {
    return;
  }
  std::vector<Hold> others;
  for (const auto& [other, hold_of] : users) {
    if (auto held = other == user ? std::nullopt : hold_of()) {
      others.push_back(std::move(*held));
    }
  }
  holds.check_beside(*mine, others, all_.now());
}

std::optional<ClientId> LockCheckers::on_granted(const std::string& who, FencingToken token) {
  for (RegisterCheckers* group : groups) {
    if (const Holder* holder = group->registers.grant_of(token);
        holder != nullptr && holder->who == who) {
      group->offers.on_work(*holder, all_.now());
      return holder->client;
    }
  }
  all_.findings.add(all_.now(), "grants",
                    who + " was told that it holds token " + std::to_string(token.value) +
                        ", which no majority has given it");
  return std::nullopt;
}

void LockCheckers::on_granted(const ClientId& client, FencingToken token) {
  for (RegisterCheckers* group : groups) {
    if (const Holder* holder = group->registers.grant_of(token);
        holder != nullptr && holder->client == client) {
      group->offers.on_work(*holder, all_.now());
      return;
    }
  }
  all_.findings.add(all_.now(), "grants",
                    client.text + " was told that it holds token " + std::to_string(token.value) +
                        ", which no majority has given it");
}

void LockCheckers::on_releasing(const ClientId& client) {
  for (RegisterCheckers* group : groups) {
    group->registers.on_releasing(client, all_.now());
  }
}

void LockCheckers::on_released(const ClientId& client) {
  for (RegisterCheckers* group : groups) {
    group->registers.on_released(client, all_.now());
  }
}

const Record& LockCheckers::newest() const {
  static const Record kNeverUsed;
  // During a migration, the old group is responsible until its record says that the lock has moved.
  // The new group may count fewer grants, if it is in a later epoch.
  const auto rank = [](const RegisterCheckers* group) {
    const Record& record = group->registers.newest();
    return std::tuple(!record.op.text.empty(), record.gate.state != GateState::moved,
                      !is_arriving(record.gate), record.count, record.last.has_value());
  };
  return groups.empty() ? kNeverUsed : std::ranges::max(groups, {}, rank)->registers.newest();
}

// An overruled proposal can have an outdated request, so all votes for the grant have to agree.
void LockCheckers::on_vote(const Record& value) {
  if (all_.scenario.gateways != 0) {
    transfers.on_vote(value);
  }
  if (all_.scenario.deploys && !value.is_free()) {
    const Holder& holder = value.holders.front();
    bool& superseded = superseded_.try_emplace({holder.who, holder.token}, true).first->second;
    superseded = superseded && value.newer && value.newer->who != holder.who;
  }
}

bool LockCheckers::was_superseded(const std::string& who, FencingToken token) const {
  const auto found = superseded_.find({who, token});
  return found != superseded_.end() && found->second;
}

void LockCheckers::on_chosen(const Record& value) {
  jobs.on_chosen(value, all_.now());
  if (all_.scenario.pipelines != 0 || all_.scenario.outcome_share != 0) {
    reservations.on_chosen(value, all_.now());
    outcomes.on_chosen(value);
    check_present_record();
  }
}

void LockCheckers::check_present_record() {
  if (!groups.empty()) {
    const Record& present = newest();
    reservations.check_calls(present, all_.now());
    outcomes.check_change(present, all_.now());
  }
}

LockCheckers& Checkers::lock(const std::string& name) {
  const auto [entry, is_new] = locks_.try_emplace(name, *this);
  if (is_new && lock_of_archived_key(name)) {
    entry->second.jobs.ignore_record();
  }
  return entry->second;
}

RegisterCheckers& Checkers::register_of(const std::string& group, const std::string& name) {
  const std::pair key(group, name);
  if (const auto known = registers_.find(key); known != registers_.end()) {
    return known->second;
  }
  const auto& epochs = members_[group];
  const std::size_t first = epochs.empty() ? 1 : epochs.begin()->second.size();
  RegisterCheckers& made = registers_.try_emplace(key, *this, lock(name), first).first->second;
  for (const auto& [epoch, members] : epochs) {
    made.registers.on_epoch(epoch, members.size());
  }
  lock(name).groups.push_back(&made);
  return made;
}

void Checkers::on_epoch(const Group& group) {
  if (!members_[group.id].try_emplace(group.epoch, group.members).second) {
    return;
  }
  counts.add(group.epoch == Epoch{1} ? Seen::groups_active : Seen::epochs);
  for (auto& [key, checkers] : registers_) {
    if (key.first == group.id) {
      checkers.registers.on_epoch(group.epoch, group.members.size());
    }
  }
}

Peer Checkers::peer_at(const Where& where) const {
  const auto group = members_.find(where.group);
  if (group == members_.end() || !group->second.contains(where.epoch)) {
    return {};
  }
  const std::vector<std::string>& members = group->second.at(where.epoch);
  const auto at = std::ranges::find(members, std::string(where.incarnation));
  return {.member = static_cast<std::size_t>(at - members.begin()), .members = members.size()};
}

void Checkers::check_abandoned(Nanoseconds latest) {
  for (auto& [_, one] : locks_) {
    one.abandoned.check(one.newest(), latest, now());
  }
}

void Checkers::on_ticket(const Ticket& ticket) {
  constexpr Nanoseconds kUsualTimeout = std::chrono::seconds(10);
  constexpr Nanoseconds kLongestTimeout = std::chrono::minutes(10);
  if (std::string_view(ticket.claim.client.text).contains(kReserveIdMark)) {
    const Nanoseconds timeout = std::min<Nanoseconds>(ticket.terms.lease, kLongestTimeout);
    reserve_delay_ = std::max(reserve_delay_, 2 * (timeout - kUsualTimeout));
  }
}

void Checkers::summarize(RunReport& report) const {
  for (const auto& [_, one] : locks_) {
    report.counts.add(Seen::overlaps, one.holds.overlaps());
  }
  for (const auto& [_, one] : registers_) {
    report.counts.add(Seen::chosen, one.registers.chosen());
    report.counts.add(Seen::evictions, one.evictions.evictions());
    report.counts.add(Seen::inherited, one.queue.inherited());
    report.counts.add(Seen::told_chosen, one.linearizable.answers());
    report.counts.add(Seen::check_gave_up, one.linearizable.gave_up());
    report.largest_record = std::max(report.largest_record, one.registers.largest_record());
  }
}

}  // namespace dexlock::sim
