// Builds the change functions that may pass the lock to a waiter: releases, handovers and
// amendments.
//
// Threads: pure functions.
#pragma once

#include <utility>
#include <vector>

#include "protocol/session/contender.hpp"
#include "protocol/session/grant_history.hpp"

namespace dexlock::phases {

// The result has no waiters.
inline ReleaseSpec release_spec(const Contender& contender, const GrantHistory& history, OpId op) {
  const SessionSetup& setup = contender.setup();
  return ReleaseSpec{.client = contender.id(),
                     .token = std::nullopt,
                     .epoch = setup.epoch,
                     .op = op,
                     .waiting = {},
                     .holders_max = setup.holders_max,
                     .keep_unfenced = setup.fences,
                     .done = history.done(),
                     .outcome = history.outcome(),
                     .outcome_token = history.token(),
                     .now = contender.wall_time(),
                     .command = setup.command,
                     .used_token = history.token()};
}

// Calls `change` with `spec` and the waiters that the servers' promises show.
template <class ReleaseChange>
ChangeFunction with_waiters(ReleaseChange change, ReleaseSpec spec, DepartedWaiters departed) {
  return [change = std::move(change), spec = std::move(spec), departed = std::move(departed)](
             const Record& base, const std::vector<Ticket>& queue) {
    ReleaseSpec complete = spec;
    complete.waiting = departed.waiting(base, queue);
    return change(base, std::move(complete));
  };
}

}  // namespace dexlock::phases
