// How long processes have run so far, with all their threads, in the kernel too.
//
// Threads: any.
#pragma once

#include <time.h>
#include <unistd.h>

#include <chrono>
#include <stdexcept>
#include <vector>

namespace dexlock::bench {

// By their clocks: the ticks of /proc are too coarse for many processes that each run little.
inline std::chrono::duration<double> cpu_of(const std::vector<pid_t>& processes) {
  std::chrono::duration<double> sum{};
  for (const pid_t pid : processes) {
    clockid_t clock{};
    timespec time{};
    if (::clock_getcpuclockid(pid, &clock) != 0 || ::clock_gettime(clock, &time) != 0) {
      throw std::runtime_error("the CPU time of a program cannot be read");
    }
    sum += std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
  }
  return sum;
}

inline std::chrono::duration<double> own_cpu() { return cpu_of({::getpid()}); }

}  // namespace dexlock::bench
