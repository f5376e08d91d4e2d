// Selects the engine for a blocking call that changes a lock without holding it.
//
// Threads: any.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "client/api/call_engine.hpp"
#include "client/api/shared_engine.hpp"

namespace dexlock {

// The shared loop counts as stalled if it does not run a task within this time. One of the
// program's callbacks may be waiting for a mutex that the caller holds.
inline constexpr std::chrono::milliseconds kStallLimit{250};

// Uses the connections of the process if it has any, unless their loop is stalled. The engine may
// run on another thread, so start all operations with run().
[[nodiscard]] inline std::shared_ptr<EngineHandle> engine_for_call(ClientContext context,
                                                                   const std::string& name) {
  if (auto shared = SharedEngine::of(context, false);
      shared && !shared->in_callback() && shared->responds_within(kStallLimit)) {
    return shared;
  }
  const auto own = std::make_shared<CallEngine>(std::move(context), name, CallEngine::Options());
  return {own, &own->handle()};
}

}  // namespace dexlock
