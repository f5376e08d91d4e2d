// What a lock is after its store has lost writes. A lock that may have an unknown holder gets a
// stand-in, which is a holder that never renews. Clients evict it like any dead holder, so they
// wait on their own clocks. After a promotion, each listed holder is suspended until it returns.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "client/backends/cas/rules/stored_lock.hpp"

namespace dexlock {

// Returns the state of a lock whose key is absent or a placeholder. `shard` must be converted to
// the root's generation.
[[nodiscard]] StoredLock lock_without_key(const CasRoot& root, const RegistryShard& shard,
                                          const std::string& entry);

// Converts a lock that may have been written in an earlier generation, or during a wait.
[[nodiscard]] StoredLock lock_in(const CasRoot& root, StoredLock lock);

// Lists a suspended holder as a real one again. Returns false if the lock has no such holder.
[[nodiscard]] bool resume_holder(StoredLock& lock, const OwnGrant& own);

// Returns how long another client may have to wait for a holder with these terms.
[[nodiscard]] std::chrono::milliseconds span_of(const Terms& terms);

// Returns the longest span of the lock's real holders and waiters.
[[nodiscard]] std::chrono::milliseconds longest_span(const StoredLock& lock);

// Returns true if version 0.3.0 has recreated the deleted key of a lock that has moved. Such a key
// counts as a placeholder.
[[nodiscard]] bool stands_in_for_mark(const StoredLock& lock);

// Returns the bounds that must be registered before `lock` is written, unless it has them already.
[[nodiscard]] std::optional<LockBounds> missing_bounds(const StoredLock& lock);

// Returns true if evicting `holder` proves that all leases of earlier generations have ended.
[[nodiscard]] bool outlasts_earlier_generations(const CasRoot& root, const Holder& holder);

}  // namespace dexlock
