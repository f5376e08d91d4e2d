// The name under which the checkers know a record.
//
// Threads: a pure function.
#pragma once

#include <string>

#include "protocol/record/ids.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock::sim {

// The record that decides the next members is not copied, so each epoch has one of its own.
[[nodiscard]] inline std::string checked_name(const std::string& name, Epoch epoch) {
  return name == kSuccessorKey ? name + ' ' + std::to_string(epoch.value) : name;
}

}  // namespace dexlock::sim
