// Keeps the shared engines of this process running while they have pending releases, and lets the
// process wait for those releases before it exits.
//
// Threads: any, except where noted.
#pragma once

#include <chrono>
#include <memory>

#include "client/engine/engine_handle.hpp"

namespace dexlock {

// The event loop of `engine` calls this whenever the state of its pending releases changes.
void note_pending_releases(const std::shared_ptr<EngineHandle>& engine,
                           PendingReleases::State state);

// Waits until every pending release has finished or is overdue. Returns `awaited` after `limit`.
[[nodiscard]] PendingReleases::State wait_for_pending_releases(std::chrono::milliseconds limit);

// Gives up the pending releases, so that their engines can stop. It does not wait for that. If a
// waiter may still be queued, it issues a warning and returns true.
bool drop_pending_releases();

}  // namespace dexlock
