// The tickets of connected waiters, which a native server keeps in memory, in order, for all locks.
// Other tickets are in the store. An answer shows both kinds as one queue.
//
// Invariants:  a ticket is gone when its connection is;
//              the cost of a request does not grow with the queue, except for a logarithm;
//              nothing here affects safety, so the server's clock may decide who is skipped.
// Threads:     one at a time.      Never does: I/O, clock reads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/instant.hpp"
#include "protocol/wire/request_line.hpp"

namespace dexlock {

class WaitQueues {
 public:
  struct Limits {
    std::size_t tickets = 0;
    std::size_t tickets_of_one = 0;  // This applies to each connection.
  };

  explicit WaitQueues(const Limits& limits);
  ~WaitQueues();

  // Call this for every request, before apply().
  void heard(std::uint64_t connection, Nanoseconds now);
  // Returns the request that the store has to run instead, or nothing if it runs the original one.
  // A fault is the whole reply.
  using Instead = std::variant<std::monostate, Request, Fault>;
  [[nodiscard]] Instead apply(std::uint64_t connection, const KeyRequest& asked, Nanoseconds now);
  void disconnect(std::uint64_t connection);
  void clear();

  // Adds the connected waiters to the state from the store. `request` is what is being answered.
  void show(std::string_view name, State& state, const Request* request = nullptr) const;
  // Returns the locks whose head may have changed since the last call.
  [[nodiscard]] std::set<std::string> take_changed();

  [[nodiscard]] bool has(std::string_view name) const;
  [[nodiscard]] bool has(std::string_view name, const ClientId& client) const;
  [[nodiscard]] std::size_t size() const;
  [[nodiscard]] bool has_tickets(std::uint64_t connection) const;
  [[nodiscard]] std::vector<std::uint64_t> connections_with_tickets() const;

 private:
  struct Table;

  [[nodiscard]] std::optional<Fault> put(std::uint64_t connection, const std::string& name,
                                         const Ticket& ticket, Nanoseconds now);
  void remove(const std::string& name, const Ticket& ticket, Nanoseconds now);
  void skip_silent(const std::string& name, Nanoseconds now);
  void set_aside(std::uint64_t connection);

  Limits limits_;
  std::unique_ptr<Table> table_;
  std::set<std::string> changed_;
};

}  // namespace dexlock
