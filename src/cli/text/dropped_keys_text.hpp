// The warning that a lock has dropped the keys of old jobs.
//
// Threads: a pure function.
#pragma once

#include <cstddef>
#include <string>

namespace dexlock {

[[nodiscard]] inline std::string dropped_keys_text(const std::string& name, std::size_t count) {
  return "lock " + name + " dropped the keys of its " + std::to_string(count) +
         " oldest finished jobs to make room, so those jobs will run again if they are started; to "
         "prevent this, spread the jobs over several locks with at most 256 keys each";
}

}  // namespace dexlock
