// Shows the checkers what one server has done, including replies that no client receives.
//
// Threads: none.
#pragma once

#include "protocol/wire/reply_line.hpp"
#include "protocol/wire/request_line.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class ServerObserver {
 public:
  ServerObserver(Simulation& sim, std::size_t server) : sim_(sim), server_(server) {}

  void on_identity(const ServerIdentity& before, const ServerIdentity& after);
  // The calls must come in the order in which the server has run the requests.
  void on_reply(const ClientLine& request, const ServerReply& reply);
  void on_removed(const std::string& name, const Durable& durable);

 private:
  void on_answer(const KeyRequest& asked, const Answer& answer);
  // Also sets `member_`.
  RegisterCheckers& checkers_for(const Where& where, const std::string& name);

  Simulation& sim_;
  std::size_t server_;
  Where voted_at_;  // This is the latest place at which the server had a vote.
  // These describe the latest request.
  Where where_;
  std::string name_;
  std::size_t member_ = 0;
  RegisterCheckers* checkers_ = nullptr;
};

}  // namespace dexlock::sim
