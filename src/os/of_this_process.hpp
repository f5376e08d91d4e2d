// The one T of this process: made when it is first asked for, and never destroyed, since others may
// use it until the program has ended. A child made by fork() makes its own. In the copy that it has
// of its parent's, a mutex that another thread held at that moment would stay locked for ever.
//
// Threads: any.
#pragma once

#include <atomic>
#include <memory>

#include "os/platform/own_pid.hpp"

namespace dexlock {

template <class T>
[[nodiscard]] T& of_this_process() {
  struct Owned {
    const pid_t process = own_pid();
    T object;
  };
  static std::atomic<Owned*> current = nullptr;
  Owned* known = current.load();
  while (known == nullptr || known->process != own_pid()) {
    auto made = std::make_unique<Owned>();
    if (current.compare_exchange_strong(known, made.get())) {
      return made.release()->object;
    }
  }
  return known->object;
}

}  // namespace dexlock
