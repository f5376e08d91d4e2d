// The waiters of one lock that do not fit into a store's table of 64 tickets. A reply shows both
// as one queue. The text has one line for each waiter, in queue order:
//
//   POSTED TTL TICKET      POSTED is the server's time of the latest post, in ms since 1970
//
// Invariants:  a waiter is dropped when it has not posted for its ticket's lifetime;
//              if a client is also in the table, the table's ticket counts;
//              nothing here affects safety, so the server's clock may decide who is dropped.
// Threads:     plain values.      Never does: I/O, clock reads.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/paxos/message.hpp"
#include "protocol/record/ticket.hpp"

namespace dexlock {

class OverflowQueue {
 public:
  static constexpr std::size_t kBytesMax = std::size_t{256} * 1024;

  // Skips the lines that have expired or cannot be read. `text` must outlive this object.
  OverflowQueue(std::string_view text, std::chrono::milliseconds now);

  // Returns the text that follows the post. A new waiter is left out if it exceeds kBytesMax.
  [[nodiscard]] std::string after(const Post& post) const;

  [[nodiscard]] bool empty() const { return entries_.empty(); }
  [[nodiscard]] bool has(const ClientId& client) const;
  // Returns true if the ticket is in the table already, or is one of the first 64 of the queue.
  [[nodiscard]] bool belongs_in(const std::vector<Ticket>& table, const Ticket& ticket) const;
  // Adds these waiters to a state that lists the table. `posted` is the ticket of a post, or null.
  void show(State& state, const Ticket* posted = nullptr) const;

 private:
  // Most tickets are only counted, so they are parsed no further than this.
  struct Entry {
    std::uint32_t number = 0;
    std::string_view client;
    std::string_view ticket;
    std::string_view line;

    [[nodiscard]] bool precedes(const Ticket& other) const;
  };

  [[nodiscard]] std::vector<Entry> not_in(const std::vector<Ticket>& table) const;
  [[nodiscard]] static std::size_t position_of(const Ticket& ticket,
                                               const std::vector<Ticket>& table,
                                               const std::vector<Entry>& rest);

  std::chrono::milliseconds now_;
  std::vector<Entry> entries_;
};

}  // namespace dexlock
