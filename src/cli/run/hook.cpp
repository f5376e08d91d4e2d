#include "cli/run/hook.hpp"

#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "cli/run/die_of.hpp"
#include "cli/run/sentinel.hpp"
#include "cli/text/complain.hpp"
#include "os/environment.hpp"
#include "os/platform/spare_descriptors.hpp"
#include "os/process/process_handle.hpp"
#include "os/start_child.hpp"

namespace dexlock {
namespace {

constexpr int kNotRun = 127;

// A hook often runs during an outage, when connections may have used up all other descriptors.
std::expected<pid_t, int> start_with_spare_descriptors(const ChildProgram& program) {
  const DescriptorLoan loan(kSpareDescriptorsMax);
  return start_child(program);
}

}  // namespace

Hook::Hook(std::string option, const std::string& command, const std::vector<std::string>& settings,
           std::chrono::milliseconds limit)
    : option_(std::move(option)), deadline_(boot_time() + limit) {
  const auto started = start_with_spare_descriptors({.words = shell_words(command),
                                                     .settings = settings,
                                                     .descriptors = {kNothing},
                                                     .dies_with_us = true});
  if (!started) {
    complain_at_once("cannot start the " + option_ + " hook: " + std::strerror(started.error()));
    status_ = kNotRun;
    return;
  }
  pid_ = *started;
  handle_ = open_exit_fd(pid_);
  if (option_ !=
      "--on-lost") {  // That hook cleans up or sends an alert, which should still finish.
    tether_ = GroupTether::make(pid_);
  }
}

Hook::~Hook() { end(); }

void Hook::end() {
  if (!status_) {
    ::kill(-pid_, SIGKILL);
    while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
    }
    status_ = kSignalExit + SIGKILL;
  }
}

std::chrono::nanoseconds Hook::time_left() const {
  return std::max(deadline_ - boot_time(), std::chrono::nanoseconds(0));
}

std::chrono::nanoseconds Hook::next_check() const {
  return handle_.get() >= 0 ? time_left()
                            : std::min<std::chrono::nanoseconds>(time_left(), kExitPoll);
}

std::optional<int> Hook::ended() {
  int status = 0;
  if (!status_ && ::waitpid(pid_, &status, WNOHANG) == pid_) {
    status_ = WIFSIGNALED(status) ? kSignalExit + WTERMSIG(status) : WEXITSTATUS(status);
    tether_.reset();
  }
  if (!status_ && time_left().count() == 0) {
    complain_at_once("the " + option_ + " hook took too long and was killed; see --hook-timeout");
    end();
  }
  return status_;
}

std::optional<int> run_hook(Hook& hook, const CaughtSignals& signals, int& signal) {
  while (true) {
    if (const auto status = hook.ended()) {
      return status;
    }
    std::array<pollfd, 2> watched{pollfd{hook.fd(), POLLIN, 0}, pollfd{signals.fd(), POLLIN, 0}};
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(hook.next_check());
    ::poll(watched.data(), watched.size(), static_cast<int>(left.count()));
    while (const auto came = signals.next()) {
      if (ends_the_wait(*came)) {
        signal = *came;
        return std::nullopt;
      }
    }
  }
}

}  // namespace dexlock
