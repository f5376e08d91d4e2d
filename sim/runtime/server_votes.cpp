// How a simulated server applies a request to one lock, what its disk does meanwhile, and the bugs
// that can be injected there.
#include <algorithm>
#include <utility>

#include "protocol/paxos/promise_ceiling.hpp"
#include "protocol/record/ticket_lists.hpp"
#include "protocol/wire/closed_store.hpp"
#include "sim/judge/checked_name.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {
namespace {

constexpr std::uint32_t kPlantedNow = 250'000;

}  // namespace

StoredLock& Server::lock_named(const std::string& name) {
  const Group& group = store_.identity.proposed.value();
  auto at = store_.records.find(name);
  if (at == store_.records.end()) {
    const StoredLock absent{.durable = absent_here(), .is_written = false};
    at = store_.records.emplace(name, absent).first;
  }
  if (at->second.checkers == nullptr) {
    at->second.checkers = &sim_.checkers.register_of(group.id, checked_name(name, group.epoch));
  }
  return at->second;
}

std::optional<Reply> Server::vote(const KeyRequest& asked) {
  const Request& request = asked.request;
  StoredLock& lock = lock_named(asked.key);
  if (lock.is_damaged) {
    return Fault{FaultKind::corrupt, "the record of lock " + asked.key + " is damaged"};
  }
  if (std::holds_alternative<Read>(request)) {
    return answer_for(lock, Verdict::state);
  }
  if (!lock.is_written && !store_.closed_to.empty()) {
    return closed_to_new_names(store_.closed_to);
  }
  const bool fails = is_full_ || sim_.fault(sim_.scenario.write_error);
  const bool crashes = sim_.fault(sim_.scenario.crash_in_write);
  const std::optional<StoredLock> before = fails || crashes ? std::optional(lock) : std::nullopt;
  const Step step = apply_planted(lock, request);
  if (crashes) {
    if (happens(sim_.random, 500'000)) {
      commit(lock, request, step);
    } else {
      lock = *before;
      if (step.durable_changed) {
        tear(asked.key);
      }
    }
    crash_while_writing();
    return std::nullopt;
  }
  const bool has_failed = fails && step.durable_changed;
  sim_.counts.add(Seen::writes_failed, has_failed ? 1 : 0);
  if (has_failed && !sim_.planted(Plant::failed_write_acknowledged)) {
    lock = *before;
    return Fault{FaultKind::full, "cannot write to the store"};
  }
  commit(lock, request, step);
  Answer answer = answer_for(lock, step.verdict);
  if (has_failed) {
    lock = *before;
  }
  return answer;
}

Step Server::apply_to(StoredLock& lock, const Request& request) {
  if (const auto* beat = std::get_if<Heartbeat>(&request);
      beat != nullptr && !lock.soft.beats.contains(beat->token)) {
    lock.origins[beat->token] = beat_origin(*beat, wall_time());
  }
  TokenFloor floor = store_.floor;
  floor.count = sim_.planted(Plant::floor_count_ignored) ? 0 : floor.count;
  if (kind_ == ServerType::ssh || !sim_.scenario.unsynced_promises) {
    return apply(lock.durable, lock.soft, boot_, request, floor);
  }
  const bool overlooks_loss = sim_.planted(Plant::lost_promises_accepted_below) &&
                              !std::holds_alternative<Prepare>(request);
  PromiseCeiling ceiling{.lost = lock.generation < store_.generation && !overlooks_loss};
  const CeilingStep step = apply(lock.durable, lock.soft, boot_, request, ceiling, floor);
  if (step.durable_changed) {
    lock.generation = store_.generation;
  }
  store_.has_unsynced = store_.has_unsynced || step.unsynced;
  sim_.counts.add(Seen::promises_unsynced, step.unsynced ? 1 : 0);
  return step;
}

Step Server::apply_planted(StoredLock& lock, const Request& request) {
  if (sim_.plant == Plant::none) {
    return apply_to(lock, request);
  }
  if (const auto* post = std::get_if<Post>(&request);
      post != nullptr && post->remove && sim_.planted(Plant::tickets_kept)) {
    return Step{};
  }
  Request asked = request;
  Durable& durable = lock.durable;
  const Durable before = durable;
  if (auto* prepare = std::get_if<Prepare>(&asked);
      prepare != nullptr && prepare->intent == Intent::evict) {
    if (sim_.planted(Plant::evict_unchecked)) {
      prepare->intent = Intent::force;
    } else if (sim_.planted(Plant::evict_any_boot)) {
      prepare->boots.push_back(boot_);
    }
  }
  const bool unfenced =
      sim_.planted(Plant::fence_not_checked) && std::holds_alternative<Heartbeat>(asked);
  if (unfenced) {
    durable.fence = zero_ballot(Epoch{1});
  }
  const bool rash = sim_.planted(Plant::fast_in_spite_of_promise) &&
                    std::holds_alternative<Fast>(asked) && durable.fence <= durable.accepted;
  if (rash) {
    durable.promised = durable.accepted;
  }
  Step step = apply_to(lock, asked);
  durable.promised = rash ? std::max(before.promised, durable.promised) : durable.promised;
  if (unfenced || sim_.planted(Plant::fence_missing)) {
    durable.fence = before.fence;
  }
  if (sim_.planted(Plant::gone_acknowledged) && step.verdict == Verdict::gone) {
    step.verdict = Verdict::beating;
  }
  if (!step.durable_changed) {
    return step;
  }
  if (sim_.planted(Plant::sync_skipped)) {
    const bool is_synced = happens(sim_.random, 500'000);
    lock.after_crash = is_synced ? std::nullopt : std::optional(lock.after_crash.value_or(before));
  } else if (sim_.planted(Plant::evict_promise_unsynced)) {
    lock.after_crash = durable.fence != before.fence ? std::optional(before) : std::nullopt;
  } else if (sim_.planted(Plant::server_rolled_back) && happens(sim_.random, kPlantedNow)) {
    lock.after_crash = before;
  }
  return step;
}

void Server::commit(StoredLock& lock, const Request& request, const Step& step) {
  lock.is_written = lock.is_written || step.durable_changed;
  if (step.durable_changed && step.verdict == Verdict::accepted) {
    const Record& value = *lock.durable.value;
    const auto has_left = [&](const auto& one) { return value.find(one.first) == nullptr; };
    std::erase_if(lock.granted, has_left);
    std::erase_if(lock.origins, has_left);
    for (const Holder& holder : value.holders) {
      lock.granted.try_emplace(holder.token, wall_time());
    }
  }
  Durable shown = lock.durable;
  shown.promised =
      promised_in_effect(lock.durable, lock.soft, {.lost = lock.generation < store_.generation});
  lock.checkers->on_applied(member_, request, step, shown);
}

void Server::tear(const std::string& name) {
  if (!happens(sim_.random, sim_.scenario.tear_record) || !is_dispensable()) {
    return;
  }
  sim_.counts.add(Seen::records_torn);
  if (sim_.planted(Plant::torn_record_blank)) {
    lock_named(name).durable = absent_record(Epoch{1});
    return;
  }
  damage(name);
  is_lost_ = happens(sim_.random, 500'000);
}

Answer Server::answer_for(const StoredLock& lock, Verdict verdict) const {
  Answer answer{verdict, state_of(lock.durable, lock.soft, boot_,
                                  {.lost = lock.generation < store_.generation})};
  State& state = answer.state;
  if (sim_.planted(Plant::fast_votes_not_counted) && verdict == Verdict::promise) {
    state.copied = state.accepted.fast != 0;
  } else if (sim_.planted(Plant::copies_counted)) {
    state.copied = false;
  } else if (sim_.planted(Plant::terms_shortened) && verdict != Verdict::promise &&
             verdict != Verdict::accepted && state.value) {
    for (Holder& holder : state.value.edit().holders) {
      holder.terms.lease /= 2;
      holder.terms.stop /= 2;
    }
  }
  return answer;
}

void Server::show_queue(const std::string& name, State& state, bool brief,
                        const Request* request) const {
  queues_.show(name, state, brief, request);
  if (sim_.planted(Plant::queue_jumped)) {
    for (Ticket& ticket : state.tickets) {
      ticket.number = kRoundMax - ticket.number;
    }
  } else if (sim_.planted(Plant::ticket_of_one_server) ||
             sim_.planted(Plant::ticket_of_all_servers)) {
    plant_tickets(name, state.tickets);
    state.queue = state.tickets.empty() ? std::nullopt : state.queue;
  }
}

// Each server shows the tickets that any server lists, or only those that all servers list.
void Server::plant_tickets(const std::string& name, std::vector<Ticket>& shown) const {
  for (const auto& server : sim_.servers) {
    const auto lock = server->store_.records.find(name);
    if (!server->is_up_ || lock == server->store_.records.end()) {
      continue;
    }
    State all{.tickets = lock->second.soft.tickets};
    server->queues_.show(name, all, false);
    const std::vector<Ticket>& listed = all.tickets;
    if (sim_.planted(Plant::ticket_of_one_server)) {
      shown.insert(shown.end(), listed.begin(), listed.end());
    } else {
      std::erase_if(shown, [&](const Ticket& ticket) { return !shows(listed, ticket); });
    }
  }
  shown = merge_tickets(std::move(shown));
}

void Server::lose_volatile_state() {
  if (sim_.planted(Plant::seal_in_memory) && unsealed_ && !store_.identity.active) {
    swap_with_unsealed();
    unsealed_.reset();
  }
  if (!sim_.planted(Plant::boot_kept)) {
    draw_boot_id();
  }
  if (std::exchange(store_.has_unsynced, false) && !sim_.planted(Plant::lost_promises_forgotten)) {
    ++store_.generation;
    sim_.counts.add(Seen::promises_lost);
  }
  for (auto& [_, lock] : store_.sealed) {
    lock.soft = {};
  }
  for (auto& [_, lock] : store_.records) {
    Durable& durable = lock.durable;
    lock.soft = {};
    lock.origins.clear();
    if (lock.after_crash) {
      durable = *std::exchange(lock.after_crash, std::nullopt);
    }
    if (sim_.planted(Plant::promise_in_memory)) {
      durable.promised = std::max(durable.accepted, durable.fence);
    } else if (sim_.planted(Plant::fence_in_memory)) {
      durable.fence = zero_ballot(Epoch{1});
    } else if (sim_.planted(Plant::server_wiped) && happens(sim_.random, kPlantedNow)) {
      durable = absent_record(Epoch{1});
    }
  }
}

}  // namespace dexlock::sim
