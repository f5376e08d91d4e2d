#include "server/watches.hpp"

#include <algorithm>
#include <limits>

#include "protocol/record/record.hpp"
#include "protocol/record/ticket.hpp"

namespace dexlock {
namespace {

// So many of those in line hear of every change: if the first is dead the next are ready.
constexpr std::size_t kNextInLine = 3;

std::size_t index_of(const std::vector<Ticket>& tickets, const ClientId& client) {
  const auto at = std::ranges::find(
      tickets, client, [](const Ticket& one) -> const ClientId& { return one.claim.client; });
  return at == tickets.end() ? SIZE_MAX : static_cast<std::size_t>(at - tickets.begin());
}

// Returns the number of tickets at the front whose clients are notified of this value. After an
// exclusive handover, a waiter can only observe the new holder, and the first one is enough for
// that. The others begin with their next poll.
std::size_t notified_tickets(const Record& record, const std::vector<Ticket>& head) {
  const Holder* holder = record.holders.size() == 1 ? &record.holders.front() : nullptr;
  if (holder == nullptr || !holder->ticket || holder->mode != Mode::exclusive) {
    return kNextInLine;
  }
  return index_of(head, holder->client) == 0 ? 2 : 1;  // The holder's ticket may still be there.
}

}  // namespace

bool Watches::add(const Id& id, const Watch& watch) {
  remove(id);
  const auto mine = of_connection_.find(id.first);
  if (watches_.size() >= most_ || (mine != of_connection_.end() && mine->second >= most_of_one_)) {
    return false;
  }
  ++of_connection_[id.first];
  watches_.emplace(id, Watcher{.key = watch.key, .client = watch.client, .told = {}});
  by_key_[watch.key].awake.insert(id);
  return true;
}

void Watches::remove(const Id& id) {
  const auto at = watches_.find(id);
  if (at == watches_.end()) {
    return;
  }
  const auto of_key = by_key_.find(at->second.key);
  auto& [awake, asleep] = of_key->second;
  awake.erase(id);
  asleep.erase({at->second.client, id});
  if (awake.empty() && asleep.empty()) {
    by_key_.erase(of_key);
  }
  watches_.erase(at);
  if (const auto mine = of_connection_.find(id.first); --mine->second == 0) {
    of_connection_.erase(mine);
  }
}

void Watches::remove_all(std::uint64_t connection) {
  for (auto at = watches_.lower_bound({connection, 0});
       at != watches_.end() && at->first.first == connection;) {
    const Id id = at->first;
    ++at;
    remove(id);
  }
}

void Watches::clear() {
  watches_.clear();
  of_connection_.clear();
  by_key_.clear();
}

void Watches::wake(OfKey& watchers, const ClientId& client) {
  for (auto at = watchers.asleep.lower_bound({client, {}});
       at != watchers.asleep.end() && at->first == client; at = watchers.asleep.erase(at)) {
    watchers.awake.insert(at->second);
  }
}

std::vector<Watches::Id> Watches::concerned(std::string_view key, const State& stored,
                                            const WaitQueues& queues) {
  std::vector<Id> told;
  const auto of_key = by_key_.find(key);
  if (of_key == by_key_.end()) {
    return told;
  }
  OfKey& watchers = of_key->second;
  State head{.tickets = stored.tickets};
  std::ranges::sort(head.tickets, senior);
  queues.show(key, head);
  const Record& record = record_of(stored);
  for (const Ticket& ticket : head.tickets) {
    wake(watchers, ticket.claim.client);
  }
  for (const Holder& holder : record.holders) {
    wake(watchers, holder.client);
  }
  const std::size_t next_in_line = notified_tickets(record, head.tickets);
  // A full store has no room for some tickets, so their waiters cannot be told from other clients.
  const bool has_all = stored.tickets.size() < kTicketsPerReplyMax;
  for (auto at = watchers.awake.begin(); at != watchers.awake.end();) {
    const Id id = *at++;
    Watcher& watcher = watches_.at(id);
    const bool listed = record.find(watcher.client) != nullptr;
    const bool was_listed = std::exchange(watcher.listed, listed);
    const std::size_t place = index_of(head.tickets, watcher.client);
    const bool is_connected = queues.has(key, watcher.client);
    const bool in_head = is_connected && place != SIZE_MAX;
    const bool has_moved_up = in_head && !watcher.in_head;
    watcher.in_head = in_head;
    if (is_connected && !in_head && !listed && !was_listed) {
      watchers.awake.erase(id);
      watchers.asleep.emplace(watcher.client, id);
      continue;
    }
    const bool looks_on =
        has_all && !is_connected && index_of(stored.tickets, watcher.client) == SIZE_MAX;
    const bool cares = record.is_free() || listed || was_listed || looks_on || place < next_in_line;
    if (has_moved_up || (cares && watcher.told != stored.accepted)) {
      watcher.told = stored.accepted;
      told.push_back(id);
    }
  }
  return told;
}

}  // namespace dexlock
