#include "client/backends/cas/rules/recovery.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/fields.hpp"
#include "client/backends/cas/rules/moved_mark.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/record/change.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// The registry is written once for this many grants. After a deletion, tokens skip at most as many.
constexpr std::uint64_t kRegisteredGrants = 1000;

// Every stand-in for the latest loss has an operation ID that starts with this text.
std::string op_prefix(const CasRoot& root) {
  return "gen" + std::to_string(root.intact_since()) + 's';
}

// A new generation has longer numbers, which could make a full record too large to read. The
// longest descriptions of holders then lose their last characters.
void shorten_holder_descriptions(Record& record) {
  const auto length = [](const Holder& holder) { return holder.who.size(); };
  for (std::size_t size = record_text(record).size(); size > kRecordBytesMax; --size) {
    const auto longest = std::ranges::max_element(record.holders, {}, length);
    if (longest == record.holders.end() || longest->who.empty()) {
      return;
    }
    std::string& who = longest->who;
    while (who.size() > 1 && (who.back() & 0xc0) == 0x80) {  // This byte continues a character.
      who.pop_back();
    }
    who.pop_back();
  }
}

// The new ballot is above every promise, so no earlier proposal can replace this record.
// A new epoch starts at ballot zero, and a record at ballot zero stays there. The registry may not
// cover such a count yet, and hosts do not save it, so they never report a false rollback.
void replace_record(StoredLock& lock, Record record, Epoch epoch) {
  Ballot ballot = zero_ballot(epoch);
  if (lock.durable.promised > ballot) {
    ballot.round = std::min(lock.durable.promised.round + 1, kRoundMax);
  }
  shorten_holder_descriptions(record);
  const bool is_free = record.is_free();
  lock.durable = {.promised = ballot,
                  .fence = std::max(lock.durable.fence, zero_ballot(epoch)),
                  .accepted = ballot,
                  .open = is_free,
                  .value = std::move(record)};
  ++lock.news;
}

// The stand-in lasts for `span`. Its claim time, which only a handover would use, has the part of
// that which still applies once the root is settled.
void add_stand_in(Record& record, Epoch epoch, milliseconds span, milliseconds own_span,
                  std::string who) {
  const milliseconds lease = std::clamp(span, milliseconds(1), milliseconds(kSmallNumberMax));
  record.holders.push_back({.token = make_token(epoch, record.count),
                            .client = {std::string(kStandInClient)},
                            .op = record.op,
                            .terms = {.lease = lease,
                                      .stop = std::max(span - lease, milliseconds(0)),
                                      .claim = std::min(own_span, lease),
                                      .drift_ppm = kWideDriftPpm},
                            .who = std::move(who)});
}

// Returns the span for which a stand-in blocks its lock even under a settled root.
milliseconds own_span_of(const Holder& stand_in) {
  const Terms& terms = stand_in.terms;
  return terms.claim < terms.lease ? terms.claim : span_of(terms);
}

// A suspended holder is a stand-in with the token, the operation ID and the timeouts of a holder.
Holder suspended(const Record& record, Holder holder) {
  holder.client = {std::string(kStandInClient)};
  holder.terms.claim = {};
  holder.ticket.reset();
  store_as_exclusive(record, holder);
  return holder;
}

std::uint64_t next_count(std::uint64_t count) { return std::min(count + 1, kTokenCountMax); }

// Only PostgreSQL has timelines.
std::string forgotten_holder_name(const CasRoot& root) {
  return std::string(kUnknownHolder) +
         (root.lineage.timeline > 0 ? "the database's failover or restore" : "the restore");
}

// The registry is converted in the same way, so renewals need no registration. The first change in
// a new epoch does need one, because a shard of the old generation would allow old tokens again.
StoredLock with_its_holders(const CasRoot& root, StoredLock lock) {
  Record record = lock.durable.value;
  record.count = next_count(count_in(root, lock.generation, record.count));
  record.op = OpId{"gen" + std::to_string(root.generation) + 'k' + std::to_string(lock.serial)};
  if (std::uint64_t& covered = lock.registered.count; covered > 0) {
    covered = count_in(root, lock.generation, covered);
    if (lock.durable.promised.epoch != root.epoch.value) {
      covered = std::min(covered, record.count);
    }
  }
  lock.generation = root.generation;
  replace_record(lock, std::move(record), root.epoch);
  return lock;
}

// After a promotion, no write of an earlier generation can follow, so the wait for the root covers
// the listed holders too. After a restore, one may still renew under a root that it has cached.
StoredLock with_stand_ins(const CasRoot& root, StoredLock lock) {
  const bool is_promoted = lock.generation >= root.ancestry.promoted_since &&
                           (!root.settled || lock.generation < root.ancestry.waited);
  Record record = lock.durable.value;
  const auto holders = std::exchange(record.holders, {});
  record.count = next_count(count_in(root, lock.generation, record.count));
  // After `dex-lock restored`, a client with a cached root may still renew or acquire the old
  // record. Its write changes the serial, and with it the stand-in, so that observers start over.
  record.op = OpId{op_prefix(root) + std::to_string(lock.serial)};
  milliseconds span = root.longest;
  milliseconds own_span{};
  const std::string unknown = forgotten_holder_name(root);
  std::string who = unknown;  // A fence hook needs the name of the real holder.
  for (const Holder& holder : holders) {
    span = std::max(span, span_of(holder.terms));
    const bool is_suspended = holder.terms.claim.count() == 0 && holder.who != unknown;
    if (is_promoted && (!is_stand_in(holder) || is_suspended)) {
      record.holders.push_back(suspended(record, holder));
    } else {
      own_span =
          std::max(own_span, is_stand_in(holder) ? own_span_of(holder) : span_of(holder.terms));
      who = holder.who != unknown ? holder.who : who;
    }
  }
  if (!root.settled || !holders.empty()) {
    add_stand_in(record, root.epoch, span, own_span, std::move(who));
  }
  while (record.holders.size() > 1 && !can_be_read_back(record)) {
    record.holders.erase(record.holders.begin());
  }
  record.capacity = record.holders.size() > 1 ? record.capacity : 1;
  std::vector<PastHold> holds = lock.history.holds();
  for (PastHold& hold : holds) {
    const bool has_ended = hold.state == HoldState::holding && record.find(hold.token) == nullptr;
    hold.state = has_ended ? HoldState::ended : hold.state;
  }
  lock.history = StoredHistory(holds);
  lock.generation = root.generation;
  lock.registered = {};
  lock.beats.clear();
  replace_record(lock, std::move(record), root.epoch);
  return lock;
}

// Only a waiter would have evicted the stand-in for unknown holders, so only a waiter learns of it.
void end_stand_in(const CasRoot& root, StoredLock& lock, Record& record, const Holder& stand_in) {
  if (stand_in.who != forgotten_holder_name(root)) {
    expire_holder(record, stand_in, lock.active_at);
    lock.history.end(stand_in, record, lock.active_at);
    return;
  }
  std::erase(record.holders, stand_in);
  if (record.is_free()) {
    record.capacity = 1;
    if (!lock.queue.empty() && !is_unfenced(record.last)) {
      record.last = {stand_in.token, stand_in.client, EndKind::expired, false, stand_in.who};
    }
  }
}

// Shortens each stand-in to its own span if the root is settled. Without a stand-in, the holders
// get their mode back.
StoredLock after_the_wait(const CasRoot& root, StoredLock lock) {
  Record record = lock.durable.value;
  for (const Holder& holder : lock.durable.value->holders) {
    if (!root.settled || !is_stand_in(holder) || holder.terms.claim >= holder.terms.lease) {
      continue;
    }
    if (const milliseconds own_span = holder.terms.claim; own_span.count() > 0) {
      Terms& terms = std::ranges::find(record.holders, holder.token, &Holder::token)->terms;
      terms.lease = own_span;
      terms.stop = {};
    } else {
      end_stand_in(root, lock, record, holder);
    }
  }
  if (!has_stand_in(record)) {
    for (Holder& holder : record.holders) {
      holder.mode = granted_mode(record, holder);
      holder.weight = granted_weight(record, holder);
    }
  }
  lock.beats.erase_if([&](const auto& beat) { return record.find(beat.first) == nullptr; });
  record.op = OpId{"gen" + std::to_string(root.generation) + 'w' + std::to_string(lock.serial)};
  replace_record(lock, std::move(record), root.epoch);
  return lock;
}

}  // namespace

StoredLock lock_without_key(const CasRoot& root, const RegistryShard& shard,
                            const std::string& entry) {
  StoredLock lock{.generation = root.generation, .durable = absent_record(root.epoch)};
  const auto known = shard.entries.find(entry);
  const bool was_deleted = known != shard.entries.end();
  LockBounds bounds = was_deleted ? known->second : LockBounds{};
  Record record;
  const auto moved = moved_gate(shard, entry);
  if (moved) {
    record.gate = *moved;
    bounds.longest = {};
  }
  record.count = std::max(shard.floor, bounds.count);
  record.op = OpId{root.settled ? "registry" : op_prefix(root)};
  // A client that saw the stand-in of this generation must not be offered its token.
  record.count = was_deleted || root.generation > 1 ? next_count(record.count) : record.count;
  if (!root.settled) {
    add_stand_in(record, root.epoch, std::max(root.longest, bounds.longest), bounds.longest,
                 forgotten_holder_name(root));
  } else if (was_deleted && !moved) {
    add_stand_in(record, root.epoch, bounds.longest, std::max(bounds.longest, milliseconds(1)),
                 std::string(kUnknownHolder) + "its record was deleted");
  }
  // The ballot stays zero. This count depends on the floor, so a client must not save it as a
  // token.
  if (record.count > 0) {
    lock.durable.open = record.is_free();
    lock.durable.value = std::move(record);
  }
  return lock;
}

StoredLock lock_in(const CasRoot& root, StoredLock lock) {
  if (lock.generation < root.intact_since()) {
    lock = with_stand_ins(root, std::move(lock));
  } else if (lock.generation < root.generation) {
    lock = with_its_holders(root, std::move(lock));
  }
  const Record& record = lock.durable.value;
  const auto is_outdated = [&](const Holder& holder) {
    return is_stand_in(holder)
               ? root.settled && holder.terms.claim < holder.terms.lease
               : granted_mode(record, holder) != holder.mode && !has_stand_in(record);
  };
  return std::ranges::any_of(record.holders, is_outdated) ? after_the_wait(root, std::move(lock))
                                                          : lock;
}

bool resume_holder(StoredLock& lock, const OwnGrant& own) {
  const Holder* listed = lock.durable.value->find(own.grant);
  if (listed == nullptr || !is_stand_in(*listed)) {
    return false;
  }
  Record record = lock.durable.value;
  std::ranges::find(record.holders, own.grant.token, &Holder::token)->client = own.client;
  record.op = OpId{"resumed" + std::to_string(own.grant.token.value)};
  if (!can_be_read_back(record)) {
    return false;
  }
  replace_record(lock, std::move(record), Epoch{lock.durable.promised.epoch});
  return true;
}

milliseconds span_of(const Terms& terms) { return std::max(terms.lease, terms.claim) + terms.stop; }

milliseconds longest_span(const StoredLock& lock) {
  milliseconds longest{};
  for (const Holder& holder : lock.durable.value->holders) {
    if (!is_stand_in(holder)) {
      longest = std::max(longest, span_of(holder.terms));
    }
  }
  for (const QueuedTicket& queued : lock.queue) {
    longest = std::max(longest, span_of(queued.ticket.terms));
  }
  return longest;
}

bool stands_in_for_mark(const StoredLock& lock) {
  return std::ranges::any_of(lock.durable.value->holders, [](const Holder& holder) {
    return is_stand_in(holder) && is_moved_mark(span_of(holder.terms));
  });
}

std::optional<LockBounds> missing_bounds(const StoredLock& lock) {
  const Record& record = lock.durable.value;
  // Any first write registers the lock. Quicker writes of tickets could otherwise starve a grant.
  LockBounds needed{.count = std::max<std::uint64_t>(record.count, 1)};
  // A converted lock has no spare token, so its first change in a raised epoch registers it.
  if (const Ballot& accepted = lock.durable.accepted; accepted.epoch > 1 && accepted.round > 0) {
    needed.count = next_count(needed.count);
  }
  for (const Holder& holder : record.holders) {
    if (!is_stand_in(holder)) {
      needed.longest = std::max(needed.longest, unmarked_span(span_of(holder.terms)));
    }
  }
  if (highest_bounds(needed, lock.registered) == lock.registered) {
    return std::nullopt;
  }
  needed.count = std::min(needed.count + kRegisteredGrants, kTokenCountMax);
  return highest_bounds(needed, lock.registered);
}

bool outlasts_earlier_generations(const CasRoot& root, const Holder& holder) {
  return !root.settled && std::string(holder.op.text).starts_with(op_prefix(root)) &&
         span_of(holder.terms) >= root.longest;
}

}  // namespace dexlock
