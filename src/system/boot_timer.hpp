// Waits for descriptors until a moment on the clock that runs through suspend. The timeout of
// poll() cannot do that by itself, because it stands still while the machine sleeps.
//
// Threads: one.
#pragma once

#include <poll.h>
#include <sys/timerfd.h>

#include <algorithm>
#include <chrono>
#include <span>
#include <vector>

#include "system/boot_time.hpp"
#include "system/unique_fd.hpp"

namespace dexlock {

class BootTimer {
 public:
  BootTimer() : fd_(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK)) {}

  // Works like poll(), and returns when boot_time() reaches `at` at the latest. It may return
  // early: if the kernel provides no timer, it waits in short steps.
  void poll_until(std::span<pollfd> watched, std::chrono::nanoseconds at) const {
    using std::chrono::milliseconds;
    constexpr milliseconds kStep{10};
    std::vector<pollfd> all(watched.begin(), watched.end());
    int timeout = -1;
    if (set(at)) {
      all.push_back({.fd = fd_.get(), .events = POLLIN, .revents = 0});
    } else {
      const auto left = std::chrono::ceil<milliseconds>(at - boot_time());
      timeout = static_cast<int>(std::clamp(left, milliseconds(0), kStep).count());
    }
    ::poll(all.data(), all.size(), timeout);
    std::copy_n(all.begin(), watched.size(), watched.begin());
  }

 private:
  [[nodiscard]] bool set(std::chrono::nanoseconds at) const {
    const auto when = std::max(at, std::chrono::nanoseconds(1));  // zero would be never
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(when);
    const itimerspec spec{
        .it_interval = {},
        .it_value = {.tv_sec = seconds.count(), .tv_nsec = (when - seconds).count()}};
    return ::timerfd_settime(fd_.get(), TFD_TIMER_ABSTIME, &spec, nullptr) == 0;
  }

  UniqueFd fd_;
};

}  // namespace dexlock
