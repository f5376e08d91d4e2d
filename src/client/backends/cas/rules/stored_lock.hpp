// Everything that a compare-and-swap store keeps under the key of one lock, and its text.
//
// Threads: plain values and pure functions.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/backends/cas/rules/registry.hpp"
#include "client/backends/cas/rules/stored_history.hpp"
#include "protocol/paxos/acceptor.hpp"

namespace dexlock {

// A full queue still fits into the annotations of a Kubernetes object.
inline constexpr std::size_t kCasQueueMax = 512;

struct QueuedTicket {
  Ticket ticket;
  std::string mailbox;  // The waiter's process listens here.
};

struct StoredLock {
  std::uint64_t generation = 1;
  std::uint64_t serial = 0;  // Every write increases it, so every write changes the version.
  std::uint64_t news = 0;    // This increases when the record or the head of the queue changes.
  LockBounds registered;     // The registry has at least these bounds.
  // This is the writer's wall clock at the latest heartbeat, grant or release. It is only a hint.
  std::chrono::milliseconds active_at{};
  Durable durable;
  Beats beats;
  std::vector<QueuedTicket> queue;  // The senior ticket comes first.
  StoredHistory history;
};

// prune gives a lock these bounds before it removes the lock's entry from the registry.
inline constexpr LockBounds kBeingPruned{.count = 0, .longest = std::chrono::milliseconds(1)};

// A new key has this text until the registry has been consulted.
inline constexpr std::string_view kPlaceholderText = "dex-lock-placeholder-1";

[[nodiscard]] std::string stored_lock_text(const StoredLock& lock);
[[nodiscard]] std::optional<StoredLock> parse_stored_lock(std::string_view text);

}  // namespace dexlock
