#include "sim/cas/cas_effects.hpp"

#include <algorithm>
#include <optional>

#include "base/invariant.hpp"
#include "client/backends/cas/rules/cas_root.hpp"
#include "client/backends/cas/rules/store.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock::sim {
namespace {

bool grants_nothing(const Record& before, const Record& after) {
  return has_stand_in(before) && after.count == before.count &&
         std::ranges::all_of(after.holders, [&before](const Holder& holder) {
           return before.find(GrantId{holder.token, holder.op}) != nullptr;
         });
}

}  // namespace

void CasEffects::on_put(const std::string& key, const std::string& before,
                        const std::string& text) {
  if (key == kCasRootKey) {
    on_root(before, text);
  }
  if (!key.starts_with(kCasLockPrefix) || text == kPlaceholderText) {
    return;
  }
  const std::string name = key.substr(kCasLockPrefix.size());
  RegisterCheckers& checkers = sim_.checkers.register_of(group_, name);
  Lock& lock = locks_[name];
  const auto stored = parse_stored_lock(text);
  INVARIANT(stored);
  const Durable& durable = stored->durable;
  const Epoch epoch{durable.promised.epoch};
  auto old = parse_stored_lock(before);
  if (!old) {
    if (intact_since_[stored->generation] > 1) {  // The end of the wait is not written by itself.
      sim_.findings.ignore("linearizable");
    }
    checkers.registers.on_made(durable.value, sim_.now(), epoch);
    checkers.linearizable.on_made(lock.value, durable.value, sim_.now());
    lock.value = durable.value;
    old = StoredLock{.durable = durable};
  } else if (old->generation != stored->generation) {
    // The record that the client has derived for the new generation is never written by itself.
    sim_.findings.ignore("linearizable");
    if (old->generation < intact_since_[stored->generation]) {
      checkers.registers.on_made(record_after_loss(lock, *old, stored->generation), sim_.now(),
                                 Epoch{(lock.granted >> kTokenCountBits) + 1});
    } else if (durable.accepted == old->durable.accepted) {
      checkers.registers.on_made(durable.value, sim_.now(), epoch);
    }
  } else if (durable.accepted == zero_ballot(epoch) && durable.value != old->durable.value &&
             grants_nothing(old->durable.value, durable.value)) {
    // A derived record stays at ballot zero when a holder is resumed or the wait ends.
    checkers.registers.on_made(durable.value, sim_.now(), epoch);
  }
  checkers.registers.on_durable(0, durable, sim_.now());
  on_queue(checkers, *old, *stored);
  count_continuing_holders(lock, *old, *stored);
  for (const auto& [token, beat] : stored->beats) {
    checkers.evictions.on_beat_acknowledged(0, token, beat, sim_.now());
  }
  sim_.counts.add(Seen::beats_taken, stored->beats.empty() || stored->beats == old->beats ? 0 : 1);
  if (durable.value && durable != old->durable) {
    on_record(checkers, lock, old->durable, durable);
  }
}

void CasEffects::on_restore(std::uint64_t generation) {
  restored_generations_.insert(generation);
  on_loss();
}

// Of the earlier tokens, a new generation may list only those of the record that has survived a
// promotion, and only as suspended holders.
Record CasEffects::record_after_loss(const Lock& lock, const StoredLock& old,
                                     std::uint64_t generation) const {
  Record first;
  first.count = count_of({lock.granted});
  // A client with a cached root may still write a generation that a restore has just ended.
  if (restored_generations_.lower_bound(old.generation) ==
      restored_generations_.lower_bound(generation)) {
    first.holders = old.durable.value->holders;
  }
  for (Holder& holder : first.holders) {
    holder.client = {std::string(kStandInClient)};
    holder.ticket.reset();
  }
  return first;
}

void CasEffects::count_continuing_holders(Lock& lock, const StoredLock& before,
                                          const StoredLock& after) {
  const Record& record = after.durable.value;
  for (const auto& [token, beat] : after.beats) {
    const Holder* holder = record.find(token);
    if (holder == nullptr || after.beats == before.beats) {
      continue;
    }
    if (has_stand_in(record)) {
      sim_.counts.add(Seen::cas_holders_resumed, lock.resumed.insert(token).second ? 1 : 0);
    } else {
      sim_.counts.add(Seen::cas_holders_continued, lock.resumed.erase(token));
    }
  }
}

std::uint64_t CasEffects::highest_token() const {
  std::uint64_t highest = 0;
  for (const auto& [name, lock] : locks_) {
    highest = std::max(highest, lock.granted);
  }
  return highest;
}

void CasEffects::on_root(const std::string& before, const std::string& text) {
  const auto root = parse_root(text);
  INVARIANT(root);
  const auto old = parse_root(before);
  if (!old || old->generation != root->generation) {
    intact_since_[root->generation] = root->intact_since();
  } else if (!old->settled && root->settled && sim_.now() < lost_at_ + root->longest / 2) {
    sim_.counts.add(Seen::cas_waits_shortened);
  }
  if (old && old->spans && root->spans && old->spans->state != root->spans->state) {
    using enum SpansInUse::State;
    sim_.counts.add(Seen::cas_spans_fixed, root->spans->state == fixed ? 1 : 0);
    sim_.counts.add(Seen::cas_announcements, old->spans->state == announced ? 1 : 0);
  }
  if (!root->active) {
    return;
  }
  if (group_.empty()) {
    group_ = root->group;
  } else if (root->group != group_) {
    sim_.findings.add(sim_.now(), "groups", "the root of an active group was replaced by " + text);
  }
  sim_.checkers.on_epoch({.id = group_, .epoch = root->epoch, .members = {root->incarnation}});
}

void CasEffects::on_record(RegisterCheckers& checkers, Lock& lock, const Durable& before,
                           const Durable& after) {
  const Record& value = after.value;
  const bool is_fast = after.accepted.fast != 0;
  sim_.counts.add(is_fast ? Seen::fast_chosen : Seen::accepts);
  if (is_fast) {
    Ballot parent = after.accepted;
    parent.fast = 0;
    if (parent != before.accepted) {  // The same write has also made the value before this one.
      sim_.findings.ignore("linearizable");
    }
    checkers.linearizable.on_fast_vote(after.accepted, value.op, lock.value, value);
  }
  checkers.evictions.on_base(after.accepted, lock.value);
  checkers.on_vote(0, after.accepted, value);
  lock.value = value;
  for (const Holder& holder : value.holders) {
    lock.granted = std::max(lock.granted, holder.token.value);
  }
}

// A ticket that a grant has used up is left to the checker.
void CasEffects::on_queue(RegisterCheckers& checkers, const StoredLock& before,
                          const StoredLock& after) {
  const auto client_of = [](const QueuedTicket& queued) { return queued.ticket.claim.client; };
  for (const QueuedTicket& queued : before.queue) {
    const ClientId client = client_of(queued);
    const bool is_granted = after.durable.value->find(client) != nullptr &&
                            before.durable.value->find(client) == nullptr;
    if (!is_granted && std::ranges::find(after.queue, client, client_of) == after.queue.end()) {
      checkers.queue.on_posted(0, queued.ticket, true, sim_.now());
    }
  }
  for (const QueuedTicket& queued : after.queue) {
    checkers.queue.on_posted(0, queued.ticket, false, sim_.now());
  }
}

}  // namespace dexlock::sim
