// What a lease needs from this host before it starts. The event loop must not access files, so a
// lease is prepared on the caller's thread.
//
// Threads: any.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "client/engine/engine.hpp"
#include "dexlock/lease.hpp"

namespace dexlock {

// A program that takes more new locks has one for each order or upload, and most never come back.
// Of their first use only the token is written, which takes no file of its own.
inline constexpr std::size_t kFirstUsesMax = 100;

struct LeaseContext {
  ClientContext client;
  std::string who;  // as who_text(), without a command
  // This count outlives the context and the connections.
  std::shared_ptr<std::atomic<std::size_t>> first_uses;
};

struct LeasePreparation {
  ClientId client;
  std::string seen_file;  // The name under which this host saves what it has seen of the lock.
  std::optional<SeenLock> seen;
};

// Also marks the holder on this host if `options` say where its work runs.
[[nodiscard]] LeasePreparation prepare_lease(Engine& engine, const LeaseContext& context,
                                             const LeaseOptions& options,
                                             std::string_view job_key = {});

}  // namespace dexlock
