// The `reserve` and `unreserve` requests that `dex-lock agent` is working on.
//
// Invariants:  each request is answered once. Nothing is kept after the reply, because a
//              reservation does not depend on the agent.
// Threads:     one, on which the executor also makes its calls.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "cli/agent/agent_request.hpp"
#include "cli/agent/agent_streams.hpp"
#include "dexlock/reservation.hpp"

namespace dexlock {

class AgentReservations {
 public:
  AgentReservations(AgentOutput& output, Executor here) : output_(output), here_(std::move(here)) {}

  void reserve(AgentId id, ReserveOptions options);
  void unreserve(AgentId id, UnreserveRequest request);
  // Returns false if `request` is not a `reserve` that can still be cancelled.
  bool cancel(AgentId id, AgentId request);
  void cancel_all();

  [[nodiscard]] bool is_reserving(AgentId id) const { return reserving_.contains(id); }
  // Returns the number of lock names in all pending `reserve` requests.
  [[nodiscard]] std::size_t names() const { return names_; }
  // Returns the number of pending `unreserve` requests.
  [[nodiscard]] std::size_t unreserving() const { return unreserving_; }

 private:
  struct Reserving {
    std::vector<std::string> names;
    std::stop_source stop;
    std::optional<AgentId> cancelled_by;
    std::string reported_wait;
    // A cancelled request may still be writing its reservation, so these must not overtake it.
    std::vector<std::pair<AgentId, UnreserveRequest>> followers;
  };

  void on_wait(AgentId id, const Waiting& waiting);
  void on_reserved(AgentId id, const Result<LockReservation>& result);
  void start_or_postpone(AgentId id, UnreserveRequest request);

  AgentOutput& output_;
  Executor here_;
  std::map<AgentId, Reserving> reserving_;
  std::set<std::pair<std::string, AgentId>> cancelled_;  // This indexes them by lock name.
  std::size_t names_ = 0;
  std::size_t unreserving_ = 0;
};

}  // namespace dexlock
