// Changes the values that operators store for a package, for all hosts. The time limits are derived
// from the delay of the lock servers.
//
// Threads: any. The calls block.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "dexlock/error.hpp"
#include "failover/rules/package_records.hpp"

namespace dexlock {

// On fast servers, a change holds its lock with this timeout.
inline constexpr std::chrono::milliseconds kControlTimeout{10'000};

// Returns what was stored. The change is made under a lock, so no concurrent change is lost.
// Errors: those of Lease::acquire() and Lease::set_value().
[[nodiscard]] Result<ControlRecord> change_control(
    const std::string& package, const std::function<void(ControlRecord&)>& change);

// Removes the value of the lock `name`. Fails with held_by_other if the lock has a live holder.
[[nodiscard]] Result<void> clear_stored_value(const std::string& name);

}  // namespace dexlock
