// Servers up to version 0.5.0 have two limits on round numbers. They refuse a prepare that is more
// than kReleasedRoundStep rounds above their promise, and they cannot parse a round above
// kReleasedRoundMax. This class overcomes the first limit, and explains the second.
//
// Invariants:  each request gets at most one reply. The ballots of the intermediate prepares belong
//              to no proposer, so they never carry a value.
// Threads:     the event loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "client/engine/link.hpp"

namespace dexlock {

class ReleasedRounds {
 public:
  // This sends one request to the server. It must drop its handlers when this object is destroyed.
  using Sender =
      std::function<void(const Where&, const std::string&, const Request&, Link::ReplyHandler)>;

  ReleasedRounds(Sender send, std::string server, std::uint64_t step);

  // Returns true if a released server may refuse this request because of its round.
  [[nodiscard]] bool may_be_refused(const Request& request) const;
  // Sends such a request. If the server is too far behind, this raises its promise in steps, and
  // then repeats the request.
  void request(const Where& where, const std::string& name, const Request& request,
               Link::ReplyHandler handler) const;

 private:
  struct CatchUp;

  void send_prepare(const std::shared_ptr<CatchUp>& catch_up) const;
  void on_prepare_reply(const std::shared_ptr<CatchUp>& catch_up, Reply reply) const;
  [[nodiscard]] Link::ReplyHandler explaining_refusal(Link::ReplyHandler handler) const;

  Sender send_;
  std::string server_;
  std::uint64_t step_;
};

}  // namespace dexlock
