#include "os/platform/events.hpp"

#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <vector>

#include "os/platform/processes.hpp"

namespace dexlock {

Waker::Waker() : fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

void Waker::wake() const { ::eventfd_write(fd_.get(), 1); }

void Waker::clear() const {
  eventfd_t count = 0;
  ::eventfd_read(fd_.get(), &count);
}

SignalReader::SignalReader(const sigset_t& signals)
    : fd_(::signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK)) {}

std::optional<int> SignalReader::next() const {
  signalfd_siginfo info{};
  const bool has_arrived = ::read(fd_.get(), &info, sizeof info) == sizeof info;
  return has_arrived ? std::optional(static_cast<int>(info.ssi_signo)) : std::nullopt;
}

UniqueFd open_exit_fd(pid_t pid) { return open_process_fd(pid); }

short hang_up_event() { return POLLRDHUP; }

BootTimer::BootTimer() : fd_(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK)) {}

void BootTimer::poll_until(std::span<pollfd> watched, std::chrono::nanoseconds at) const {
  const auto when = std::max(at, std::chrono::nanoseconds(1));  // Zero would disarm the timer.
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(when);
  const itimerspec spec{
      .it_interval = {},
      .it_value = {.tv_sec = seconds.count(), .tv_nsec = (when - seconds).count()}};
  if (::timerfd_settime(fd_.get(), TFD_TIMER_ABSTIME, &spec, nullptr) != 0) {
    poll_in_steps(watched, at);
    return;
  }
  std::vector<pollfd> all(watched.begin(), watched.end());
  all.push_back({.fd = fd_.get(), .events = POLLIN, .revents = 0});
  ::poll(all.data(), all.size(), -1);
  std::copy_n(all.begin(), watched.size(), watched.begin());
}

}  // namespace dexlock
