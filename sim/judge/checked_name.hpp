// The name under which the checkers know a record.
//
// Threads: a pure function.
#pragma once

#include <string>

#include "lock/ids.hpp"
#include "lock/lock_name.hpp"

namespace dexlock::sim {

// The record that decides the next members is not copied, so each epoch has one of its own.
[[nodiscard]] inline std::string checked_name(const std::string& name, Epoch epoch) {
  return name == kSuccessorKey ? name + ' ' + std::to_string(epoch.value) : name;
}

}  // namespace dexlock::sim
