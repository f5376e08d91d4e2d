// One of several locks that are asked for in one call: what is asked for it, and whether the names
// of all are fine.
//
// Threads: any.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "dexlock/lease.hpp"

namespace dexlock {

// For one that is given back because another one was not to be had, or was.
inline constexpr std::chrono::milliseconds kGiveBackLimit{5'000};

// bad_argument: one is no name, or there twice.
[[nodiscard]] Result<void> check_names(std::vector<std::string> names);

// `options` for the lock `name`, after the call has already waited for `waited`.
[[nodiscard]] LeaseOptions options_for(const LeaseOptions& options, const std::string& name,
                                       std::chrono::nanoseconds waited);

// What became of the lock `name`.
[[nodiscard]] Error named_error(const std::string& name, const Error& error);

}  // namespace dexlock
