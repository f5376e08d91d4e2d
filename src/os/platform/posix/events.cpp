// POSIX has no descriptors for signals or processes, so a thread waits for each and writes to a
// socket.
#include "os/platform/events.hpp"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include "os/platform/descriptors.hpp"
#include "os/platform/process_table.hpp"
#include "os/platform/quiet_thread.hpp"

namespace dexlock {
namespace {

constexpr int kLongestExitPollMs = 20;

bool send_byte(int socket, int value) {
  const auto byte = static_cast<unsigned char>(value);
  return ::send(socket, &byte, 1, MSG_NOSIGNAL) == 1;
}

// Runs `work` on a thread with one end of a new socket pair, and returns the other end.
template <class Work>
UniqueFd report_from_thread(Work work) {
  auto ends = open_socket_pair(SOCK_STREAM, Blocking::no);
  if (!ends) {
    return {};
  }
  try {
    start_quiet_thread([work, own = std::move(ends->second)] { work(own.get()); }).detach();
  } catch (const std::system_error& error) {
    ends.reset();
    errno = error.code().value();
    return {};
  }
  return std::move(ends->first);
}

// A system may discard a blocked signal whose default action is to ignore it.
void keep_pending(int signal) {
  struct sigaction action {};
  action.sa_handler = [](int /*signal*/) {};
  action.sa_flags = SA_RESTART;
  ::sigaction(signal, &action, nullptr);
}

// A process that cannot be read at the moment may still be running.
bool has_exited(pid_t pid, const std::optional<ProcessStat>& first) {
  const auto stat = read_process_stat(pid);
  return stat ? has_ended(*stat) || (first && first->start != stat->start)
              : ::kill(pid, 0) != 0 && errno == ESRCH;
}

}  // namespace

Waker::Waker() {
  if (auto ends = open_pipe()) {
    fd_ = std::move(ends->first);
    write_end_ = std::move(ends->second);
    ::fcntl(fd_.get(), F_SETFL, O_NONBLOCK);
    ::fcntl(write_end_.get(), F_SETFL, O_NONBLOCK);
  }
}

void Waker::wake() const { static_cast<void>(!::write(write_end_.get(), "w", 1)); }

void Waker::clear() const {
  std::array<char, 512> bytes{};
  while (::read(fd_.get(), bytes.data(), bytes.size()) > 0) {
  }
}

SignalReader::SignalReader(const sigset_t& signals) {
  for (const int signal : {SIGCHLD, SIGWINCH}) {
    if (sigismember(&signals, signal) == 1) {
      keep_pending(signal);
    }
  }
  fd_ = report_from_thread([signals](int socket) {
    for (int signal = 0;;) {
      if (::sigwait(&signals, &signal) == 0 && !send_byte(socket, signal) && errno != EAGAIN) {
        return;
      }
    }
  });
}

std::optional<int> SignalReader::next() const {
  unsigned char signal = 0;
  return ::read(fd_.get(), &signal, 1) == 1 ? std::optional<int>(signal) : std::nullopt;
}

UniqueFd open_exit_fd(pid_t pid) {
  return report_from_thread([pid, first = read_process_stat(pid)](int socket) {
    pollfd closed{.fd = socket, .events = POLLIN, .revents = 0};
    for (int pause = 1; !has_exited(pid, first); pause = std::min(2 * pause, kLongestExitPollMs)) {
      if (::poll(&closed, 1, pause) > 0) {
        return;
      }
    }
    send_byte(socket, 0);  // Closing is not enough, because a forked child may have the socket.
  });
}

short hang_up_event() { return POLLHUP; }

BootTimer::BootTimer() = default;

void BootTimer::poll_until(std::span<pollfd> watched, std::chrono::nanoseconds at) const {
  poll_in_steps(watched, at);
}

}  // namespace dexlock
