// The acceptor of a server where nothing is installed: it runs here, between reading the store's
// files over the connection and replacing them by compare-and-set. The store itself knows no
// protocol.
//
//   read     G -> apply() -> C (durable change), H (heartbeat only) or the answer
//   a compare-and-set that lost tells the present state: apply() runs again on that
//
// A state that was merely read may still be undone by a power cut, since the reader does not know
// whether it was synced. So whatever counts as a vote comes from a compare-and-set that succeeded,
// or from D, which syncs before it answers.
//
// Threads: none; one request at a time.      Never does: I/O.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/paxos/acceptor.hpp"
#include "protocol/record/key_file_name.hpp"
#include "protocol/wire/request_line.hpp"

namespace dexlock {

// Pointer names hold one heartbeat number per holder and stay below 255 bytes.
inline constexpr std::size_t kFilesHoldersMax = 16;

// Returns true if the answer to `request` has to list the tickets.
[[nodiscard]] bool asks_for_tickets(const Request& request);

class ShellAcceptor {
 public:
  struct Place {
    Where where;
    std::string name;          // the lock, stands in the content
    std::string key;           // the lock as a file name, see key_file_name()
    BootId boot;               // of the server's machine; a fixed text where heartbeats are synced
    std::string writer;        // [a-z0-9]{1,12}, unique among all writers there ever are
    std::string server;        // for messages
    std::uint32_t writes = 0;  // Earlier acceptors of this writer have used the numbers up to this.
  };
  explicit ShellAcceptor(Place place) : place_(std::move(place)) {}

  // Either a line to send (without the request number) or the reply.
  struct Output {
    std::optional<std::string> line;
    std::optional<Reply> reply;
  };

  // Requires: no request under way.
  [[nodiscard]] Output start(const Request& request);

  // `result`: what the store answered behind the request number. Hostile until checked.
  [[nodiscard]] Output on_result(std::string_view result);

  // Takes the result of an L that was sent in front of the current request's first line.
  void on_tickets(std::string_view result);

  // Returns what a read shows of a lock with this pointer and no tickets. Returns nothing if the
  // read would fail. `content` is `NAME VALUE`.
  [[nodiscard]] std::optional<State> listed_state(std::string_view pointer,
                                                  std::string_view content);

  // The state as it was last known, for another process that goes on with this connection; without
  // blanks. It is used as long as the store does not know better.
  [[nodiscard]] std::optional<std::string> seen() const;
  void recall(std::string_view name, std::string_view seen);
  [[nodiscard]] const Where& where() const { return place_.where; }
  [[nodiscard]] const std::string& key() const { return place_.key; }
  [[nodiscard]] std::uint32_t writes() const { return place_.writes; }
  // Returns the pointer of the state that was last reported.
  [[nodiscard]] std::string pointer() const { return known_ ? known_->pointer : "-"; }

 private:
  enum class Asked { nothing, get, durable_get, swap, beat, post, floor };

  struct Known {
    std::string pointer;  // An absent lock has the text of the floor here (files_floor.hpp).
    Durable durable;
    SoftState soft;
  };

  [[nodiscard]] Output evaluate(bool fresh, bool durable);
  [[nodiscard]] Output ask(Asked asked, std::string line);
  [[nodiscard]] Output answer(Verdict verdict);
  [[nodiscard]] Output fault(FaultKind kind, std::string text);
  [[nodiscard]] Output on_trouble(std::string_view reason);
  [[nodiscard]] Output on_swapped(std::string_view pointer);
  [[nodiscard]] Output on_invalid_reply(Asked asked, std::string_view result);
  [[nodiscard]] Output on_floor(std::string_view result);
  [[nodiscard]] bool learn(std::string_view result);
  [[nodiscard]] std::string swap_line();
  [[nodiscard]] std::string beat_line() const;

  Place place_;
  std::optional<Known> known_;
  std::optional<Request> request_;
  std::optional<Known> proposed_;  // what stands once the line under way has succeeded
  Verdict verdict_ = Verdict::state;
  Asked asked_ = Asked::nothing;
  std::vector<Ticket> tickets_;  // These are from the latest listing.
  TokenFloor floor_;
  bool has_fresh_floor_ = false;  // The floor was read for the current request.
  bool has_read_again_ = false;   // The current request has had an invalid reply.
  std::uint32_t lost_ = 0;
};

}  // namespace dexlock
