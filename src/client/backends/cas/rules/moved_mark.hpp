// The registry's record that a lock has moved to another group, which survives the deletion of the
// lock's key. The mark is a reserved span of about 50 days in the lock's entry. Version 0.3.0
// preserves that span, and waits for it after a deletion.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "client/backends/cas/rules/registry.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

[[nodiscard]] bool is_moved_mark(std::chrono::milliseconds span);
// Rounds a real span up if it would look like a mark.
[[nodiscard]] std::chrono::milliseconds unmarked_span(std::chrono::milliseconds span);

// A lock that is coming back keeps its mark, because the other group may still have a holder.
[[nodiscard]] bool keeps_moved_mark(const Gate& gate);

// Marks the entry of a lock with this gate. Returns false if it has that mark already.
bool set_moved_mark(RegistryShard& shard, const std::string& entry, const Gate& gate);
// Replaces the mark with `span`, which must cover the lock's holders.
void clear_moved_mark(RegistryShard& shard, const std::string& entry,
                      std::chrono::milliseconds span);
// Returns the gate that the entry's mark stands for, or nothing if it has no mark.
[[nodiscard]] std::optional<Gate> moved_gate(const RegistryShard& shard, const std::string& entry);

}  // namespace dexlock
