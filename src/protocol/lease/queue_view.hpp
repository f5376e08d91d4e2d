// What one client knows of the queue for a lock: the tickets that each server showed last, and
// since when each has not been renewed. Whoever has not renewed for the life of its ticket, by the
// latest look at a majority, counts as gone; no server has to time anything. Not to have looked is
// no sign.
//
// Invariants:  a list is replaced as a whole, by one received later.
// Threads:     none; the owner serialises calls.      Never does: read a clock.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/instant.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/ticket.hpp"

namespace dexlock {

// A ticket with this refresh number was received then, and never seen renewed since.
struct TicketSighting {
  ClientId client;
  std::uint32_t refresh = 0;
  Instant since;
};

class QueueView {
 public:
  // `me`: the client whose view it is, which is none of the others.
  explicit QueueView(std::size_t servers, ClientId me = {})
      : me_(me), lists_(servers), looked_(servers) {}

  // Server `server` showed `tickets`, received at `now`.
  void saw(std::size_t server, const std::vector<Ticket>& tickets, Instant now,
           const std::optional<QueueSummary>& summary = {});
  // This client's ticket is gone, and its next one will have another position.
  void forget_position();

  // For other processes of this host, which begin with what this one has seen.
  [[nodiscard]] std::vector<TicketSighting> sightings() const;
  void recall(const TicketSighting& sighting);

  // A record shows a grant to `client` by its ticket with this refresh number: that ticket is used
  // up, whatever servers that have not heard of it still show.
  void granted(const ClientId& client, std::uint32_t refresh);
  // That grant was never chosen.
  void not_granted(const ClientId& client, std::uint32_t refresh);

  // The others who wait, senior first. Not those whose ticket stands on no majority, by lists that
  // were received since it was seen.
  [[nodiscard]] std::vector<Ticket> waiting() const;

  // The others' tickets that were left behind, or are used up.
  [[nodiscard]] std::vector<Ticket> left_behind() const;

  // Returns the number of waiters ahead of this client, given how many of them the replies list.
  [[nodiscard]] std::size_t all_ahead(std::size_t listed) const;
  // Returns true if that number assumes that this client is last, for lack of a reply to a post.
  [[nodiscard]] bool lacks_position() const;
  // Returns true if a majority keeps a long queue whose head does not include this client. Those
  // servers notify the client when it reaches the head.
  [[nodiscard]] bool is_behind_head() const;
  // A new ticket's number must be greater [Lamport 1974].
  [[nodiscard]] std::uint32_t highest_number() const { return highest_number_; }

 private:
  using Listed = std::pair<ClientId, std::uint32_t>;  // with its refresh number
  struct Seen {
    Ticket ticket;
    Instant since;                // received then, and never seen renewed since
    std::bitset<kServersMax> on;  // the servers that list the client
    std::uint64_t list = 0;       // the number of the first list that showed this refresh
  };

  struct Rest {  // A server's queue continues behind its list.
    Ticket last_listed;
    std::uint32_t length = 0;
    std::uint32_t position = UINT32_MAX;  // This is an upper bound for this client's position.
  };

  void note_rest(std::size_t server, const std::vector<Ticket>& tickets,
                 const std::optional<QueueSummary>& summary);
  [[nodiscard]] bool is_recent(std::size_t server) const;
  [[nodiscard]] bool lists_me(std::size_t server) const;
  [[nodiscard]] bool is_left_behind(const Seen& seen, const Instant& complete) const;
  [[nodiscard]] bool is_incomplete(const Seen& seen) const;
  [[nodiscard]] std::vector<Ticket> others(bool left_behind) const;

  ClientId me_;
  std::vector<std::vector<Listed>> lists_;  // by server
  std::map<std::size_t, Rest> rests_;       // by server
  std::map<ClientId, Seen> seen_;
  std::map<ClientId, TicketSighting> recalled_;
  std::map<ClientId, std::uint32_t> granted_;        // the refresh numbers, of the latest clients
  std::vector<Instant> looked_;                      // by server: when its latest list was received
  std::uint64_t received_ = 0;                       // lists
  std::array<std::uint64_t, kServersMax> latest_{};  // by server: the number of its list
  std::uint32_t highest_number_ = 0;
};

}  // namespace dexlock
