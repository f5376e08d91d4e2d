#include "server/wait_queues.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/multi_index/ordered_index.hpp>
#include <boost/multi_index/ranked_index.hpp>
#include <boost/multi_index_container.hpp>
#include <map>
#include <tuple>
#include <utility>

namespace dexlock {

struct QueueEntry {
  std::string name;
  Ticket ticket;
  std::uint64_t connection = 0;
  mutable Nanoseconds first_since = Nanoseconds::max();  // A request has found it at the front.
};

// The two keys refer to the entry that they were made from.
struct QueueOrder {
  using result_type = std::tuple<std::string_view, std::uint64_t, std::string_view>;
  static result_type of(std::string_view name, const Ticket& ticket) {
    return {name, ticket.number, ticket.claim.client.text};
  }
  result_type operator()(const QueueEntry& entry) const { return of(entry.name, entry.ticket); }
};

struct QueueClient {
  using result_type = std::pair<std::string_view, std::string_view>;
  result_type operator()(const QueueEntry& entry) const {
    return {entry.name, entry.ticket.claim.client.text};
  }
};

struct QueueConnection {
  using result_type = std::uint64_t;
  result_type operator()(const QueueEntry& entry) const { return entry.connection; }
};

struct WaitQueues::Table {
  struct Owner {
    Nanoseconds heard{};
    std::size_t tickets = 0;  // This includes those that are set aside.
    std::vector<QueueEntry> aside;
  };

  boost::multi_index_container<
      QueueEntry,
      boost::multi_index::indexed_by<boost::multi_index::ranked_unique<QueueOrder>,
                                     boost::multi_index::ordered_unique<QueueClient>,
                                     boost::multi_index::ordered_non_unique<QueueConnection>>>
      entries;
  std::map<std::uint64_t, Owner> owners;  // These are the connections that have posted a ticket.

  [[nodiscard]] auto first(std::string_view name) const {
    return entries.lower_bound(QueueOrder::result_type(name, 0, ""));
  }
  [[nodiscard]] auto end(std::string_view name) const {
    return entries.lower_bound(QueueOrder::result_type(name, UINT64_MAX, ""));
  }
  [[nodiscard]] const QueueEntry* find(std::string_view name, const ClientId& client) const {
    const auto at = entries.get<1>().find(QueueClient::result_type(name, client.text));
    return at != entries.get<1>().end() ? &*at : nullptr;
  }
  void erase(const QueueEntry& entry) {
    --owners.at(entry.connection).tickets;
    entries.erase(entries.iterator_to(entry));
  }
};

WaitQueues::WaitQueues(const Limits& limits) : limits_(limits), table_(std::make_unique<Table>()) {}

WaitQueues::~WaitQueues() = default;

void WaitQueues::heard(std::uint64_t connection, Nanoseconds now) {
  const auto at = table_->owners.find(connection);
  if (at == table_->owners.end()) {
    return;
  }
  Table::Owner& owner = at->second;
  owner.heard = now;
  for (QueueEntry& entry : std::exchange(owner.aside, {})) {
    changed_.insert(entry.name);
    // The waiter may have moved to another connection in the meantime.
    owner.tickets -= table_->entries.insert(std::move(entry)).second ? 0U : 1U;
  }
}

WaitQueues::Instead WaitQueues::apply(std::uint64_t connection, const KeyRequest& asked,
                                      Nanoseconds now) {
  const auto* post = std::get_if<Post>(&asked.request);
  if (post != nullptr && post->connected && !post->remove) {
    auto refused = put(connection, asked.key, post->ticket, now);
    skip_silent(asked.key, now);
    return refused ? Instead(std::move(*refused)) : Instead(Request(Read{}));
  }
  if (!has(asked.key)) {
    return {};
  }
  if (post != nullptr && post->remove) {
    remove(asked.key, post->ticket, now);
  }
  skip_silent(asked.key, now);
  if (const auto* fast = std::get_if<Fast>(&asked.request); fast != nullptr && has(asked.key)) {
    const auto first = table_->first(asked.key);
    Fast refused = *fast;
    refused.others_wait = first->ticket.claim.client != fast->asker.claim.client ||
                          std::next(first) != table_->end(asked.key);
    return Request(std::move(refused));
  }
  return {};
}

std::optional<Fault> WaitQueues::put(std::uint64_t connection, const std::string& name,
                                     const Ticket& ticket, Nanoseconds now) {
  Table::Owner& owner = table_->owners[connection];
  owner.heard = now;
  const QueueEntry* known = table_->find(name, ticket.claim.client);
  if (known != nullptr && ticket.refresh < known->ticket.refresh) {
    return std::nullopt;  // This refresh has been overtaken.
  }
  if (known == nullptr || known->ticket.number != ticket.number) {
    changed_.insert(name);
  }
  if (known != nullptr) {
    table_->erase(*known);
  } else if (size() >= limits_.tickets || owner.tickets >= limits_.tickets_of_one) {
    return Fault{FaultKind::busy,
                 fmt::format("the server has reached its limit of {} waiters, or {} on one "
                             "connection; this request will join the queue when there is room",
                             limits_.tickets, limits_.tickets_of_one)};
  }
  table_->entries.insert({name, ticket, connection});
  ++owner.tickets;
  return std::nullopt;
}

// Other clients remove a ticket at the head when it is no longer refreshed. If its connection is
// silent too, the process is paused, and its other tickets would stall the queue one after another.
void WaitQueues::remove(const std::string& name, const Ticket& ticket, Nanoseconds now) {
  changed_.insert(name);  // The ticket may also be in the store.
  const QueueEntry* known = table_->find(name, ticket.claim.client);
  if (known == nullptr || ticket.refresh < known->ticket.refresh) {
    return;
  }
  const std::uint64_t connection = known->connection;
  const bool is_paused = now - table_->owners.at(connection).heard > known->ticket.terms.claim / 2;
  table_->erase(*known);
  if (is_paused) {
    set_aside(connection);
  }
}

// A waiter at the front is awake and refreshes its ticket. If its connection is silent for the
// ticket's lifetime, the process is paused, and the waiters behind its tickets may all be asleep.
void WaitQueues::skip_silent(const std::string& name, Nanoseconds now) {
  for (auto at = table_->first(name); at != table_->entries.end() && at->name == name;
       at = table_->first(name)) {
    at->first_since = std::min(at->first_since, now);
    const Nanoseconds heard = table_->owners.at(at->connection).heard;
    if (now - std::max(heard, at->first_since) <= at->ticket.ttl) {
      return;
    }
    set_aside(at->connection);
  }
}

void WaitQueues::set_aside(std::uint64_t connection) {
  auto& by_connection = table_->entries.get<2>();
  const auto [first, last] = by_connection.equal_range(connection);
  std::vector<QueueEntry>& aside = table_->owners.at(connection).aside;
  std::for_each(first, last, [&](const QueueEntry& entry) {
    changed_.insert(entry.name);
    aside.push_back(entry);
  });
  by_connection.erase(first, last);
}

void WaitQueues::disconnect(std::uint64_t connection) {
  if (table_->owners.contains(connection)) {
    set_aside(connection);
    table_->owners.erase(connection);
  }
}

void WaitQueues::clear() {
  table_ = std::make_unique<Table>();
  changed_.clear();
}

void WaitQueues::show(std::string_view name, State& state, const Request* request) const {
  if (!has(name)) {
    return;
  }
  const auto& entries = table_->entries;
  const auto first = table_->first(name);
  const auto end = table_->end(name);
  std::vector<Ticket>& tickets = state.tickets;
  std::erase_if(tickets, [&](const Ticket& stored) { return has(name, stored.claim.client); });

  QueueSummary summary{.length = static_cast<std::uint32_t>(entries.rank(end) -
                                                            entries.rank(first) + tickets.size()),
                       .last_number = std::prev(end)->ticket.number};
  for (const Ticket& stored : tickets) {
    summary.last_number = std::max(summary.last_number, stored.number);
  }
  if (const auto* post = std::get_if<Post>(request); post != nullptr && !post->remove) {
    const auto stored = std::ranges::count_if(
        tickets, [&](const Ticket& one) { return senior(one, post->ticket); });
    summary.position =
        static_cast<std::uint32_t>(entries.lower_bound_rank(QueueOrder::of(name, post->ticket)) -
                                   entries.rank(first)) +
        static_cast<std::uint32_t>(stored);
  }

  // Timed tickets expire only while a client sees them, so a head without a connected waiter would
  // otherwise be cleared eight tickets at a time.
  const auto timed_ahead = std::ranges::count_if(
      tickets, [&](const Ticket& stored) { return senior(stored, first->ticket); });
  const auto* read = std::get_if<Read>(request);
  const bool wants_head = read == nullptr || !read->long_queue;
  const std::size_t most =
      wants_head && std::cmp_less(timed_ahead, kQueueHead) ? kQueueHead : kTicketsPerReplyMax;
  const std::size_t limit = tickets.size() + most;
  for (auto at = first; at != end && tickets.size() < limit; ++at) {
    tickets.push_back(at->ticket);
  }
  std::ranges::sort(tickets, senior);
  tickets.resize(std::min(tickets.size(), most));
  for (std::size_t at = kQueueHead; at < tickets.size(); ++at) {
    if (has(name, tickets[at].claim.client)) {
      tickets[at].ttl = kTicketOfSleeper;
    }
  }
  if (summary.length > tickets.size()) {
    state.queue = summary;
  }
}

std::set<std::string> WaitQueues::take_changed() { return std::exchange(changed_, {}); }

bool WaitQueues::has(std::string_view name) const {
  const auto first = table_->first(name);
  return first != table_->entries.end() && first->name == name;
}

bool WaitQueues::has(std::string_view name, const ClientId& client) const {
  return table_->find(name, client) != nullptr;
}

bool WaitQueues::has_tickets(std::uint64_t connection) const {
  const auto at = table_->owners.find(connection);
  return at != table_->owners.end() && at->second.tickets > 0;
}

std::vector<std::uint64_t> WaitQueues::connections_with_tickets() const {
  std::vector<std::uint64_t> connections;
  for (const auto& [connection, owner] : table_->owners) {
    if (owner.tickets > 0) {
      connections.push_back(connection);
    }
  }
  return connections;
}

std::size_t WaitQueues::size() const { return table_->entries.size(); }

}  // namespace dexlock
