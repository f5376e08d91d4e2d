#include "cas/recovery.hpp"

#include <algorithm>
#include <utility>

#include "lease/timing.hpp"
#include "lock/fields.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// The registry is written once for this many grants. After a deletion, tokens skip at most as many.
constexpr std::uint64_t kRegisteredGrants = 1000;

constexpr std::string_view kStandIn = "standin";

OpId op_of(const CasRoot& root) { return OpId{"generation" + std::to_string(root.generation)}; }

// The new ballot is above every promise, so no earlier proposal can replace this record.
void replace_record(StoredLock& lock, Record record) {
  const Ballot ballot{.round = std::min(lock.durable.promised.round + 1, kRoundMax)};
  const bool is_free = record.is_free();
  lock.durable = {.promised = ballot,
                  .fence = zero_ballot(Epoch{1}),
                  .accepted = ballot,
                  .open = is_free,
                  .value = std::move(record)};
  lock.beats.clear();
  lock.active_at = {};  // `run --try` waits out a holder that has been quiet for long.
  ++lock.news;
}

void add_stand_in(Record& record, milliseconds span, std::string who) {
  const milliseconds lease = std::clamp(span, milliseconds(1), milliseconds(kSmallNumberMax));
  record.holders = {{.token = {record.count},
                     .client = {std::string(kStandIn)},
                     .op = record.op,
                     .terms = {.lease = lease,
                               .stop = std::max(span - lease, milliseconds(0)),
                               .claim = lease,
                               .drift_ppm = kWideDriftPpm},
                     .who = std::move(who)}};
}

std::uint64_t next_count(std::uint64_t count) { return std::min(count + 1, kTokenCountMax); }

constexpr const char* kLostInFailover = "whoever held it before the database's failover or restore";

}  // namespace

StoredLock lock_without_key(const CasRoot& root, const RegistryShard& shard,
                            const std::string& entry) {
  StoredLock lock{.generation = root.generation, .durable = absent_record(Epoch{1})};
  const auto known = shard.entries.find(entry);
  const bool was_deleted = known != shard.entries.end();
  const LockBounds bounds = was_deleted ? known->second : LockBounds{};
  Record record;
  record.count = std::max(shard.floor, bounds.count);
  record.op = root.settled ? OpId{"registry"} : op_of(root);
  // A client that saw the stand-in of this generation must not be offered its token.
  record.count = was_deleted || root.generation > 1 ? next_count(record.count) : record.count;
  if (!root.settled) {
    add_stand_in(record, std::max(root.longest, bounds.longest), kLostInFailover);
  } else if (was_deleted) {
    add_stand_in(record, bounds.longest, "whoever held it before its record was deleted");
  }
  if (!record.is_free()) {
    replace_record(lock, std::move(record));
  } else if (record.count > 0) {
    lock.durable.value = std::move(record);
  }
  return lock;
}

StoredLock lock_in(const CasRoot& root, StoredLock lock) {
  if (lock.generation >= root.generation) {
    return lock;
  }
  Record record = lock.durable.value;
  const auto holders = std::exchange(record.holders, {});
  record.count = next_count(count_in(root, lock.generation, record.count));
  record.capacity = 1;
  record.op = op_of(root);
  if (!root.settled) {
    // A fence hook needs the name of the real holder.
    add_stand_in(record, root.longest, holders.empty() ? kLostInFailover : holders.back().who);
  } else if (!holders.empty()) {
    const Holder& last = holders.back();
    record.last = Departed{last.token, last.client, EndKind::expired, false, last.who};
  }
  for (PastHold& hold : lock.history) {
    hold.state = hold.state == HoldState::holding ? HoldState::ended : hold.state;
  }
  lock.generation = root.generation;
  lock.registered = {};
  replace_record(lock, std::move(record));
  return lock;
}

milliseconds span_of(const Terms& terms) { return std::max(terms.lease, terms.claim) + terms.stop; }

std::optional<LockBounds> missing_bounds(const StoredLock& lock) {
  const Record& record = lock.durable.value;
  LockBounds needed{.count = record.count};
  for (const Holder& holder : record.holders) {
    if (holder.client.text != kStandIn) {
      needed.longest = std::max(needed.longest, span_of(holder.terms));
    }
  }
  if (highest_bounds(needed, lock.registered) == lock.registered) {
    return std::nullopt;
  }
  needed.count = std::min(needed.count + kRegisteredGrants, kTokenCountMax);
  return highest_bounds(needed, lock.registered);
}

bool outlasts_earlier_generations(const CasRoot& root, const Holder& holder) {
  return !root.settled && holder.op == op_of(root) && span_of(holder.terms) >= root.longest;
}

}  // namespace dexlock
