// Each line of the input is a value of a compare-and-swap store: a root, an origin, a registry
// shard, a lock, a placeholder or the start of a wait. A root and an origin apply to the lines
// after them. Whatever a client writes on the basis of these values must be readable, and must not
// lower a count of tokens.
#include <chrono>
#include <cstdint>

#include "client/backends/cas/rules/cas_acceptor.hpp"
#include "client/backends/cas/rules/origin.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "client/backends/cas/rules/wait_start.hpp"
#include "fuzz/fuzz.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/record_extensions.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock::fuzz {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kNow{1'800'000'000'000};
constexpr int kValuesMax = 4;

void check_root(const CasRoot& root, std::string_view text) {
  INVARIANT(root_text(root) == text);
  const CasLineage promoted{root.lineage.timeline + 1, root.lineage.system};
  for (const CasRoot& next :
       {root_for(root, promoted), after_restore(root, 5000), with_epoch(root, Epoch{2}),
        covering(root, milliseconds(60'000)), with_span(root, milliseconds(90'000), "op", kNow)}) {
    INVARIANT(parse_root(root_text(next)) == next);
    INVARIANT(next.generation >= root.generation && next.epoch >= root.epoch &&
              next.longest >= root.longest);
  }
}

// Returns the root as a client finds it beside this origin. A second client must find the same.
CasRoot check_origin(const CasRoot& root, const CasOrigin& origin, std::string_view text) {
  INVARIANT(parse_origin(origin_text(origin)) == origin);
  if (root.lineage.system.empty() || root.generation == kGenerationMax) {
    return root;
  }
  CasRead seen{.lineage = {root.lineage.timeline, root.lineage.system, 100, 200},
               .origin_version = "1",
               .origin_text = std::string(text),
               .database_name = "61"};
  const auto first = locate_root(root, seen, kNow);
  INVARIANT(first && first->root.generation >= root.generation);
  seen.origin_text = origin_text(first->new_origin.value_or(origin));
  const auto second = locate_root(root, seen, kNow);
  INVARIANT(second && second->root.generation == first->root.generation);
  return first->root;
}

void check_round_trip(const StoredLock& lock) {
  const std::string text = stored_lock_text(lock);
  const auto again = parse_stored_lock(text);
  INVARIANT(again && stored_lock_text(*again) == text);
  // A misplaced field is kept as text, and is recognized once the field before it has been dropped.
  INVARIANT(again->durable == lock.durable || !lock.durable.value->later_fields.empty());
}

// A new client tries to acquire the lock and joins the queue, and the first holder renews.
void check_requests(StoredLock lock) {
  check_round_trip(lock);
  static const Ticket kTicket =
      parse_ticket("3:new:x:1:1:9:30000:10000:0:5000:0:5.7:me").value_or(Ticket{});
  INVARIANT(kTicket.who == "me");
  const Record before = lock.durable.value;
  const FencingToken token = before.holders.empty() ? FencingToken{1} : before.holders[0].token;
  CasAcceptor acceptor;
  CasAcceptor::Effects effects;
  for (const Request& request : {Request(Fast{kTicket, {"fresh"}}), Request(Post{kTicket}),
                                 Request(Heartbeat{token, 7, lock.durable.accepted})}) {
    static_cast<void>(
        acceptor.serve(lock, request, {.wall_time = kNow, .mailbox = "box"}, effects));
  }
  const Record& after = lock.durable.value;
  if (after.holders != before.holders) {
    INVARIANT(before.holders.empty() && after.holders.size() == 1);
    INVARIANT(count_of(after.holders[0].token) > before.count);
  }
  lock.registered = missing_bounds(lock).value_or(lock.registered);
  INVARIANT(lock.registered.count >= after.count);
  check_round_trip(lock);
}

// No client exhausts a counter, gets ahead of the root's epoch, or leaves no room for one holder.
bool could_be_written(const CasRoot& root, const StoredLock& lock) {
  Record unheld = lock.durable.value;
  unheld.holders.clear();
  const Ballot& promised = lock.durable.promised;
  return lock.news < INT64_MAX && promised.round < kRoundMax &&
         promised.epoch <= root.epoch.value && has_room_for_grant(unheld) &&
         extra_texts(unheld).size() <= 32;
}

void check_lock(const CasRoot& root, const StoredLock& lock, std::string_view text) {
  // Only the last field may change, because a damaged history is dropped.
  INVARIANT(stored_lock_text(lock).starts_with(text.substr(0, text.rfind(' ') + 1)));
  const auto holds = lock.history.holds();
  INVARIANT(holds.size() <= kPastHoldsMax && lock.queue.size() <= kCasQueueMax);
  INVARIANT(StoredHistory(holds).holds() == holds);
  const StoredLock converted = lock_in(root, lock);
  INVARIANT(converted.durable.value->count >= lock.durable.value->count);
  // Only the end of a wait can free a lock.
  const bool may_end =
      root.settled && (has_stand_in(lock.durable.value) || lock.generation < root.ancestry.waited);
  INVARIANT(lock.durable.value->is_free() || may_end || !converted.durable.value->is_free());
  if (could_be_written(root, lock)) {
    check_requests(converted);
  }
}

void check_shard(const CasRoot& root, const RegistryShard& stored) {
  RegistryShard shard = shard_in(root, stored);
  const std::string entry = shard.entries.empty() ? "absent" : shard.entries.begin()->first;
  const std::uint64_t granted =
      std::max(stored.floor, stored.entries.empty() ? 0 : stored.entries.begin()->second.count);
  const StoredLock deleted = lock_without_key(root, shard, entry);
  const Record& record = deleted.durable.value;
  INVARIANT(record.count >= granted);
  INVARIANT((root.settled && shard.entries.empty()) || !record.holders.empty() ||
            record.gate.state == GateState::moved);
  check_requests(deleted);
  register_lock(shard, entry, {});
  const auto again = parse_shard(shard_text(shard));
  INVARIANT(again && again->entries == shard.entries && again->floor == shard.floor);
  unregister_lock(shard, entry, 0);
  INVARIANT(shard.floor >= granted);
}

}  // namespace

void consume(std::string_view text) {
  CasRoot root;
  for (int values = 0; values < kValuesMax && !text.empty(); ++values) {
    const std::string_view value = take_line(text);
    if (const auto parsed = parse_root(value)) {
      root = *parsed;
      check_root(root, value);
    } else if (const auto origin = parse_origin(value)) {
      root = check_origin(root, *origin, value);
    } else if (const auto shard = parse_shard(value)) {
      check_shard(root, *shard);
    } else if (const auto lock = parse_stored_lock(value)) {
      check_lock(root, *lock, value);
    } else if (value == kPlaceholderText) {
      check_shard(root, {});
    } else {
      const milliseconds left = remaining_failover_wait(root, value, kNow);
      INVARIANT(left >= milliseconds(0) && left <= root.longest);
      INVARIANT(remaining_failover_wait(root, wait_start_text(root, kNow), kNow) == root.longest);
    }
  }
}

}  // namespace dexlock::fuzz
