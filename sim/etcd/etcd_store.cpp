#include "sim/etcd/etcd_store.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace dexlock::sim {
namespace {

// Returns the iterators for [key, end), or for `key` alone if `end` is empty.
auto etcd_span(auto& entries, const std::string& key, const std::string& end) {
  return end.empty() ? entries.equal_range(key)
                     : std::pair(entries.lower_bound(key), entries.lower_bound(end));
}

}  // namespace

bool EtcdStore::holds(const EtcdCompare& compare) const {
  const auto [first, last] = etcd_span(data_.entries, compare.key, compare.end);
  if (compare.present) {
    return first != last;
  }
  if (compare.end.empty()) {
    return (first == last ? 0 : first->second.mod_revision) == compare.revision;
  }
  return std::none_of(first, last,
                      [&](const auto& one) { return one.second.mod_revision > compare.revision; });
}

std::vector<EtcdKeyValue> EtcdStore::read_from(const Entries& entries,
                                               const EtcdRange& range) const {
  const bool forgets = sim_.planted(Plant::etcd_count_begins_anew);
  std::vector<EtcdKeyValue> found;
  for (auto [at, last] = etcd_span(entries, range.key, range.end);
       at != last && (range.limit == 0 || std::ssize(found) < range.limit); ++at) {
    found.push_back({.key = at->first,
                     .value = range.keys_only ? std::string() : at->second.value,
                     .mod_revision = at->second.mod_revision,
                     .create_revision = forgets ? 1 : at->second.create_revision});
  }
  return found;
}

EtcdOutcome EtcdStore::read_at(std::int64_t revision, const std::vector<EtcdRange>& ranges) const {
  Entries entries = data_.entries;
  for (auto at = data_.changes.rbegin(); at != data_.changes.rend() && at->revision > revision;
       ++at) {
    if (at->before.mod_revision == 0) {
      entries.erase(at->key);
    } else {
      entries[at->key] = at->before;
    }
  }
  EtcdOutcome outcome{.succeeded = true, .cluster = kEtcdClusterId, .revision = revision};
  for (const EtcdRange& range : ranges) {
    outcome.ranges.push_back(read_from(entries, range));
  }
  return outcome;
}

std::optional<EtcdKeyValue> EtcdStore::last_change(const std::string& key,
                                                   std::int64_t from) const {
  for (auto at = data_.changes.rbegin(); at != data_.changes.rend() && at->revision >= from; ++at) {
    if (at->key == key) {
      const auto entry = data_.entries.find(key);
      return EtcdKeyValue{key, entry == data_.entries.end() ? "" : entry->second.value,
                          at->revision};
    }
  }
  return std::nullopt;
}

void EtcdStore::put(const EtcdPut& put, std::int64_t revision) {
  Entry& entry = data_.entries[put.key];
  effects_.on_put(put.key, entry.value, put.value, revision);
  const std::int64_t created = entry.create_revision == 0 ? revision : entry.create_revision;
  data_.changes.push_back(
      {revision, put.key, std::exchange(entry, {put.value, revision, created, put.lease})});
  data_.revision = revision;
}

EtcdStore::Entries::iterator EtcdStore::remove(Entries::iterator at, std::int64_t revision) {
  effects_.on_removed(at->first, at->second.value);
  data_.changes.push_back({revision, at->first, std::move(at->second)});
  data_.revision = revision;
  return data_.entries.erase(at);
}

std::optional<EtcdOutcome> EtcdStore::transact(const EtcdTxn& txn) {
  expire_leases();
  EtcdOutcome outcome{.succeeded = std::ranges::all_of(
                          txn.compares, [this](const EtcdCompare& one) { return holds(one); }),
                      .cluster = kEtcdClusterId};
  if (outcome.succeeded) {
    const bool lacks_lease = std::ranges::any_of(txn.puts, [this](const EtcdPut& one) {
      return one.lease != 0 && !data_.leases.contains(one.lease);
    });
    if (lacks_lease) {
      return std::nullopt;
    }
    const std::int64_t next = data_.revision + 1;
    for (const EtcdPut& one : txn.puts) {
      put(one, next);
    }
    for (const EtcdDelete& one : txn.deletes) {
      for (auto [at, last] = etcd_span(data_.entries, one.key, one.end); at != last;) {
        at = remove(at, next);
      }
    }
  }
  outcome.revision = data_.revision;
  const bool uses_ranges = outcome.succeeded || txn.else_ranges.empty();
  for (const EtcdRange& range : uses_ranges ? txn.ranges : txn.else_ranges) {
    outcome.ranges.push_back(read(range));
  }
  return outcome;
}

// A lease never expires early by the leader's clock, but it may expire late.
Nanoseconds EtcdStore::draw_expiry(std::int64_t seconds) {
  return sim_.now() + std::chrono::microseconds(leader_second_) * seconds +
         between(sim_.random, Nanoseconds(0), std::chrono::seconds(1));
}

std::int64_t EtcdStore::grant(std::int64_t id, std::int64_t seconds) {
  expire_leases();
  const std::int64_t lease = id == 0 ? ++last_lease_ : id;
  data_.leases.try_emplace(lease, KeyLease{seconds, draw_expiry(seconds)});
  return lease;
}

void EtcdStore::on_new_leader() {
  leader_second_ = between(sim_.random, 700'000U, 1'500'000U);
  for (auto& [_, lease] : data_.leases) {
    lease.expiry = draw_expiry(lease.seconds);
  }
}

void EtcdStore::expire_leases() {
  for (auto lease = data_.leases.begin(); lease != data_.leases.end();) {
    if (lease->second.expiry > sim_.now()) {
      ++lease;
      continue;
    }
    const std::int64_t next = data_.revision + 1;
    for (auto at = data_.entries.begin(); at != data_.entries.end();) {
      const bool expires = at->second.lease == lease->first;
      sim_.counts.add(Seen::etcd_keys_expired, expires ? 1 : 0);
      at = expires ? remove(at, next) : std::next(at);
    }
    lease = data_.leases.erase(lease);
  }
}

void EtcdStore::restore() {
  was_restored_ = true;
  data_ = snapshot_.value();
}

}  // namespace dexlock::sim
