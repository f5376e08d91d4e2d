#include "sim/etcd/etcd_effects.hpp"

#include <algorithm>

#include "base/fields.hpp"
#include "base/invariant.hpp"
#include "client/backends/etcd/rules/etcd_group.hpp"
#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "protocol/record/ticket.hpp"
#include "protocol/wire/durable_text.hpp"

namespace dexlock::sim {

EtcdKeyParts split_etcd_key(std::string_view key) {
  INVARIANT(key.starts_with(kEtcdPrefix));
  key = key.substr(0, key.find('#')).substr(kEtcdPrefix.size());
  const std::size_t slash = key.find('/');
  return {key.substr(0, slash), slash == std::string_view::npos ? "" : key.substr(slash + 1)};
}

EtcdEffects::Lock& EtcdEffects::lock_named(std::string_view name) {
  auto at = locks_.find(name);
  if (at == locks_.end()) {
    if (!has_group()) {
      sim_.findings.add(sim_.now(), "votes", "a lock was changed before the group was active");
    }
    at = locks_.emplace(name, Lock{sim_.checkers.register_of(group_, std::string(name))}).first;
  }
  return at->second;
}

void EtcdEffects::on_put(std::string_view key, const std::string& before, const std::string& value,
                         std::int64_t revision) {
  const auto [kind, name] = split_etcd_key(key);
  if (kind == "group") {
    on_group(value);
  } else if (kind == "lock") {
    on_record(lock_named(name), before, value, revision);
  } else if (kind == "mark") {
    lock_named(name).mark = parse_number(value, UINT64_MAX).value_or(0);
  } else if (kind == "beat") {
    on_beat(lock_named(name), value, before.empty());
  } else if (kind == "wait") {
    on_ticket(lock_named(name), value, false);
  }
}

void EtcdEffects::on_removed(std::string_view key, const std::string& value) {
  const auto [kind, name] = split_etcd_key(key);
  if (kind == "wait") {
    on_ticket(lock_named(name), value, true);
  } else if (kind == "mark") {
    lock_named(name).mark = 0;
  } else if (kind == "lock") {
    sim_.checkers.lock(std::string(name)).abandoned.on_record_removed();
  }
}

void EtcdEffects::on_group(const std::string& text) {
  const auto stored = parse_etcd_group(text);
  INVARIANT(stored);
  if (has_group() &&
      !(stored->active && stored->group->id == group_ && stored->group->epoch > epoch_)) {
    sim_.findings.add(sim_.now(), "groups", "the key of an active group was replaced by " + text);
  } else if (stored->active) {
    group_ = stored->group->id;
    epoch_ = stored->group->epoch;
    sim_.checkers.on_epoch(*stored->group);
  }
}

void EtcdEffects::on_record(Lock& lock, const std::string& before, const std::string& text,
                            std::int64_t revision) {
  const auto durable = parse_durable(text);
  INVARIANT(durable);
  RegisterCheckers& checkers = lock.checkers;
  const auto old = parse_durable(before);
  if (!old) {
    // A new record counts from the revision that created it, or from the mark.
    const Record first = record_made(std::max(static_cast<std::uint64_t>(revision), lock.mark));
    sim_.counts.add(Seen::etcd_records_made);
    checkers.registers.on_made(first, sim_.now(), epoch_);
    checkers.linearizable.on_made(lock.value, first, sim_.now());
    lock.value = first;
  }
  checkers.registers.on_durable(0, *durable, sim_.now());
  if (!durable->value || (old && old->accepted == durable->accepted)) {
    return;
  }
  const Record& value = *durable->value;
  for (const Holder& holder : value.holders) {
    if (lock.value.find(holder.token) == nullptr && holder.token < make_token(epoch_, 0)) {
      sim_.findings.add(sim_.now(), "tokens",
                        "token " + std::to_string(holder.token.value) +
                            " was granted after the tokens had been raised");
    }
  }
  const bool is_fast = durable->accepted.fast != 0;
  sim_.counts.add(is_fast ? Seen::fast_votes : Seen::accepts);
  if (is_fast) {
    checkers.linearizable.on_fast_vote(durable->accepted, value.op, lock.value, value);
  }
  checkers.evictions.on_base(durable->accepted, lock.value);
  if (checkers.on_vote(0, durable->accepted, value) && is_fast) {
    sim_.counts.add(Seen::fast_chosen);
  }
  lock.value = value;
}

void EtcdEffects::on_beat(Lock& lock, std::string_view text, bool is_new_key) {
  const auto beat = parse_beat(text);
  INVARIANT(beat);
  if (beat->beat != 0) {  // Heartbeat 0 is written together with the grant.
    sim_.counts.add(Seen::beats_taken);
    if (is_new_key) {
      lock.checkers.evictions.on_beat_recreated(beat->token, beat->beat, sim_.now());
    }
    lock.checkers.evictions.on_beat_acknowledged(0, beat->token, beat->beat, sim_.now());
  }
}

void EtcdEffects::on_ticket(Lock& lock, const std::string& text, bool is_removed) {
  const auto ticket = parse_ticket(text);
  INVARIANT(ticket);
  lock.checkers.queue.on_posted(0, *ticket, is_removed, sim_.now());
}

}  // namespace dexlock::sim
