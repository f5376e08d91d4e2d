#include "cli/run/supervise_command.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "base/fields.hpp"
#include "cli/args/parse.hpp"
#include "cli/run/deadline_file.hpp"
#include "cli/run/guarded_process.hpp"
#include "cli/text/standard_streams.hpp"
#include "cli/text/status_of.hpp"
#include "os/platform/events.hpp"

namespace dexlock {
namespace {

// Carries out the steps of a GuardianMachine. It has no hooks, watchdog or terminal.
class CommandSupervisor {
 public:
  CommandSupervisor(int deadlines, int caller, const GuardianSettings& settings)
      : deadlines_(deadlines), caller_(caller), terms_(settings.terms), machine_(settings) {}

  // Returns the line for the caller.
  std::string run(Sentinel& sentinel, const DeadlineFile& file, std::size_t words) {
    using enum GuardianStep::Kind;
    for (GuardianStep step; (step = machine_.next()).kind != finish;) {
      if (step.kind == start) {
        file.set(machine_.work_deadline());
        auto started = GuardedProcess::start(
            sentinel, {.words = words, .settings = {"DEXLOCK_DEADLINE_FILE=" + file.path()}},
            machine_.kill_deadline());
        if (!started) {
          const int error = started.error().error;
          return error == ETIME ? "lost" : "errno " + std::to_string(error);
        }
        process_.emplace(std::move(*started));
      } else if (step.kind == publish_deadlines) {
        process_->set_deadline(machine_.kill_deadline());
        file.set(machine_.work_deadline());
      } else {
        perform(step);
      }
    }
    using enum ProgramResult::Fate;
    const auto fate = machine_.result().fate;
    if (fate == exited || fate == replaced) {
      return "exit " + std::to_string(status_.signal != 0 ? -status_.signal : status_.code);
    }
    return fate == ran_too_long ? "timeout" : "lost";
  }

 private:
  // The machine's workers include daemons here, because nothing may outlive the call.
  void perform(const GuardianStep& step) {
    using enum GuardianStep::Kind;
    switch (step.kind) {
      case read_requests:
        if (pollfd caller{caller_, POLLIN, 0}; ::poll(&caller, 1, 0) == 1) {
          machine_.on_release_request("", true);
          caller_ = -1;
        }
        return;
      case read_clock:
        return machine_.on_clock(now());
      case read_lease:
        return read_deadlines();
      case read_program:
        return read_report();
      case read_survivors:
      case read_workers:
        return machine_.on_survivors(process_->anything_left(false));
      case signal_all:
      case signal_workers:
        return process_->signal_all(step.signal);
      case continue_all:
        return process_->signal_all(SIGCONT);
      case continue_sentinel:
        return process_->keep_guarded();
      case wait:
        if (!process_->has_new_report()) {
          std::array watched{pollfd{deadlines_, POLLIN, 0}, pollfd{caller_, POLLIN, 0},
                             pollfd{process_->ended() ? -1 : process_->news_fd(), POLLIN, 0}};
          timer_.poll_until(watched, step.until);
        }
        return;
      default:
        return;
    }
  }

  void read_deadlines() {
    for (char byte = 0; deadlines_ >= 0;) {
      const ssize_t got = ::read(deadlines_, &byte, 1);
      if (got < 0) {
        break;
      }
      if (got == 0 || (byte == '\n' && digits_ == 0)) {
        deadlines_ = -1;
      } else if (byte == '\n') {
        deadline_ = std::chrono::milliseconds(std::exchange(digits_, 0));
      } else {
        digits_ = digits_ * 10 + (byte - '0');
      }
    }
    const bool holds = deadlines_ >= 0;
    // After an early loss, the command gets no more time to stop than after an expiry.
    machine_.on_lease(holds, std::max(boot_time() + terms_.lease - deadline_,
                                      holds ? Nanoseconds(0) : stop_ladder(terms_).signal_at));
  }

  void read_report() {
    ProgramReport report = process_->take_report();
    status_ = report.status;
    report.status = {.code = 1};  // The machine stops the remaining processes only after a failure.
    machine_.on_program(report);
  }

  int deadlines_;  // This is -1 after a loss.
  int caller_;     // This is -1 after end-of-file.
  Terms terms_;
  GuardianMachine machine_;
  std::optional<GuardedProcess> process_;
  BootTimer timer_;
  std::int64_t digits_ = 0;
  Nanoseconds deadline_{};
  Termination status_;
};

}  // namespace

int supervise_command(std::span<const std::string> words) {
  constexpr std::size_t kNumbers = 5;
  const auto number = [words](std::size_t at) -> int {
    const auto read = parse_number(words[at], static_cast<std::uint64_t>(kLongestDuration.count()));
    return read ? static_cast<int>(*read) : -1;
  };
  if (words.size() <= kNumbers || ::fcntl(number(0), F_SETFD, FD_CLOEXEC) != 0 ||
      ::fcntl(number(1), F_SETFD, FD_CLOEXEC) != 0 || number(2) <= 0 || number(3) < 0) {
    return usage_error("supervise is only for the Python package; use `dex-lock run` instead");
  }
  sigset_t all;  // A signal for the whole service reaches the command by itself.
  sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  auto sentinel = Sentinel::begin(words);
  const auto file = DeadlineFile::create();
  if (!sentinel || !file) {
    return failed_by(sentinel ? file.error() : sentinel.error());
  }
  leave_streams({STDIN_FILENO, STDOUT_FILENO});
  using std::chrono::milliseconds;
  CommandSupervisor supervisor(
      number(0), number(1),
      {.terms = {.lease = milliseconds(number(2)), .stop = milliseconds(number(3))},
       .time_limit = number(4) < 0 ? std::nullopt : std::optional(milliseconds(number(4))),
       .is_replaceable = true});
  const std::string line = supervisor.run(*sentinel, *file, words.size() - kNumbers) + '\n';
  sentinel->end();
  return ::send(number(1), line.data(), line.size(), MSG_NOSIGNAL) > 0 ? 0 : 1;
}

}  // namespace dexlock
