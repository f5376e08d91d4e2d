#include "cli/agent/agent_reservations.hpp"

#include "cli/agent/agent_events.hpp"
#include "client/api/async_calls.hpp"

namespace dexlock {

void AgentReservations::reserve(AgentId id, ReserveOptions options) {
  Reserving& request = reserving_[id];
  request.names = options.any;
  request.names.push_back(options.name);
  names_ += request.names.size();
  options.on_wait = [this, id, here = here_](const Waiting& waiting) {
    here([this, id, waiting] { on_wait(id, waiting); });
  };
  async_reserve(
      std::move(options), here_,
      [this, id](const Result<LockReservation>& result) { on_reserved(id, result); },
      request.stop.get_token());
}

void AgentReservations::on_wait(AgentId id, const Waiting& waiting) {
  const auto found = reserving_.find(id);
  if (found == reserving_.end() || found->second.cancelled_by || output_.full()) {
    return;
  }
  const std::string now = std::to_string(waiting.before) + ' ' + waiting.name + ' ' + waiting.why;
  if (std::exchange(found->second.reported_wait, now) != now) {
    output_.put(waiting_event(id, waiting));
  }
}

// A cancellation does not undo a reservation, because the request may only have extended it.
void AgentReservations::on_reserved(AgentId id, const Result<LockReservation>& result) {
  Reserving request = std::move(reserving_.at(id));
  reserving_.erase(id);
  names_ -= request.names.size();
  for (const std::string& name : request.names) {
    cancelled_.erase({name, id});
  }
  if (result) {
    output_.put(reserved_event(id, *result));
  } else if (request.stop.stop_requested() && !may_have_reserved(result.error())) {
    output_.put(cancelled_request_event(id));
  } else {
    output_.put(refused_event(id, result.error()));
  }
  if (request.cancelled_by) {
    output_.put(plain_event("cancelled", *request.cancelled_by));
  }
  for (auto& [follower, what] : request.followers) {
    start_or_postpone(follower, std::move(what));
  }
}

void AgentReservations::unreserve(AgentId id, UnreserveRequest request) {
  ++unreserving_;
  start_or_postpone(id, std::move(request));
}

void AgentReservations::start_or_postpone(AgentId id, UnreserveRequest request) {
  const auto earlier = cancelled_.lower_bound({request.name, 0});
  if (earlier != cancelled_.end() && earlier->first == request.name) {
    reserving_.at(earlier->second).followers.emplace_back(id, std::move(request));
    return;
  }
  async_unreserve(request.name, request.key, here_,
                  [this, id](const Result<std::vector<LockReservation>>& ended) {
                    --unreserving_;
                    output_.put(ended ? reservations_event("unreserved", id, *ended)
                                      : refused_event(id, ended.error()));
                  });
}

bool AgentReservations::cancel(AgentId id, AgentId request) {
  const auto found = reserving_.find(request);
  if (found == reserving_.end() || found->second.cancelled_by) {
    return false;
  }
  found->second.cancelled_by = id;
  found->second.stop.request_stop();
  for (const std::string& name : found->second.names) {
    cancelled_.emplace(name, request);
  }
  return true;
}

void AgentReservations::cancel_all() {
  for (auto& [id, request] : reserving_) {
    request.stop.request_stop();
  }
}

}  // namespace dexlock
