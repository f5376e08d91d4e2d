// Makes the kernel kill a process group when this process ends, even after SIGKILL. The destructor
// cancels that. Only Linux supports it.
//
// A child made by fork() delays the signal until it calls exec or exits.
//
// Threads: one at a time for one object.
#pragma once

#include <sys/types.h>

#include <array>
#include <memory>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

class GroupTether {
 public:
  // Returns null if the system does not support it, or has no descriptors left.
  [[nodiscard]] static std::unique_ptr<GroupTether> make(pid_t group);
  ~GroupTether();

 private:
  std::array<UniqueFd, 2> ends_;
};

}  // namespace dexlock
