#include "client/backends/cas/rules/recovery.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/fields.hpp"
#include "client/backends/cas/rules/moved_mark.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/record/record_text.hpp"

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

void add_stand_in(Record& record, Epoch epoch, milliseconds span, std::string who) {
  const milliseconds lease = std::clamp(span, milliseconds(1), milliseconds(kSmallNumberMax));
  record.holders = {{.token = make_token(epoch, record.count),
                     .client = {std::string(kStandInClient)},
                     .op = record.op,
                     .terms = {.lease = lease,
                               .stop = std::max(span - lease, milliseconds(0)),
                               .claim = lease,
                               .drift_ppm = kWideDriftPpm},
                     .who = std::move(who)}};
}

std::uint64_t next_count(std::uint64_t count) { return std::min(count + 1, kTokenCountMax); }

// Only PostgreSQL has timelines.
std::string forgotten_holder_name(const CasRoot& root) {
  return root.timeline > 0 ? "whoever held it before the database's failover or restore"
                           : "whoever held it before the restore";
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
    add_stand_in(record, root.epoch, std::max(root.longest, bounds.longest),
                 forgotten_holder_name(root));
  } else if (was_deleted && !moved) {
    add_stand_in(record, root.epoch, bounds.longest,
                 "whoever held it before its record was deleted");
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
  if (lock.generation >= root.generation) {
    return lock;
  }
  if (lock.generation >= root.intact_since()) {
    return with_its_holders(root, std::move(lock));
  }
  Record record = lock.durable.value;
  const auto holders = std::exchange(record.holders, {});
  record.count = next_count(count_in(root, lock.generation, record.count));
  record.capacity = 1;
  // After `dex-lock restored`, a client with a cached root may still renew or acquire the old
  // record. Its write changes the serial, and with it the stand-in, so that observers start over.
  record.op = OpId{op_prefix(root) + std::to_string(lock.serial)};
  milliseconds span = root.settled ? milliseconds(0) : root.longest;
  for (const Holder& holder : holders) {
    span = std::max(span, span_of(holder.terms));
  }
  if (!root.settled || !holders.empty()) {
    // A fence hook needs the name of the real holder.
    add_stand_in(record, root.epoch, span,
                 holders.empty() ? forgotten_holder_name(root) : holders.back().who);
  }
  std::vector<PastHold> holds = lock.history.holds();
  for (PastHold& hold : holds) {
    hold.state = hold.state == HoldState::holding ? HoldState::ended : hold.state;
  }
  lock.history = StoredHistory(holds);
  lock.generation = root.generation;
  lock.registered = {};
  lock.beats.clear();
  lock.active_at = {};  // `run --try` waits out a holder that has been quiet for long.
  replace_record(lock, std::move(record), root.epoch);
  return lock;
}

milliseconds span_of(const Terms& terms) { return std::max(terms.lease, terms.claim) + terms.stop; }

milliseconds longest_span(const StoredLock& lock) {
  milliseconds longest{};
  for (const Holder& holder : lock.durable.value->holders) {
    if (holder.client.text != kStandInClient) {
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
    return holder.client.text == kStandInClient && is_moved_mark(span_of(holder.terms));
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
    if (holder.client.text != kStandInClient) {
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
