#include "failover/guard.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include <variant>
#include <vector>

#include "client/api/async_calls.hpp"
#include "client/api/server_condition.hpp"
#include "dexlock/lease.hpp"
#include "failover/children.hpp"
#include "failover/command_runner.hpp"
#include "failover/guard_trace.hpp"
#include "failover/package_tree.hpp"
#include "failover/rules/guard_machine.hpp"
#include "failover/saying.hpp"
#include "failover/supervisor_line.hpp"
#include "os/call_inbox.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/events.hpp"
#include "os/platform/stop_support.hpp"
#include "os/process/pause_meter.hpp"
#include "os/process/watchdog.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr milliseconds kReleaseLimit{5'000};

// Drives a GuardMachine with the real clock, lease, watchdog, processes and socket.
class Guard {
 public:
  explicit Guard(PackageGuardOptions options)
      : directory_(std::move(options.directory)),
        tree_(PackageTree::make()),
        inbox_(std::make_shared<CallInbox>()),
        supervisor_(std::move(options.listener)),
        commands_(tree_, children_),
        machine_({tree_.mark(), tree_.group_path(), std::to_string(::getpid())},
                 {.timeout = LeaseOptions().timeout, .stop_timeout = LeaseOptions().stop_timeout},
                 boot_time()) {
    sigset_t all;
    sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
    sigset_t child;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    child_signals_ = SignalReader(child);
  }

  void run() {
    while (!machine_.may_exit()) {
      if (const auto end = commands_.take_end()) {
        machine_.on_command_ended(*end, boot_time());
      }
      machine_.advance(take_reading());
      perform_actions();
      if (!machine_.may_exit()) {
        wait();
      }
    }
    lease_.reset();
    if (!machine_.has_stop_failed()) {
      // The socket is still open, so no supervisor can have started another guard.
      forget_trace(directory_, tree_.mark());
    }
  }

 private:
  [[nodiscard]] GuardReading take_reading() const {
    return {.now = boot_time(),
            .lease_age = lease_ ? lease_->elapsed() : nanoseconds(0),
            .is_lease_valid = lease_ && lease_->holds(),
            .is_supervisor_connected = supervisor_.connected()};
  }

  void wait() {
    std::vector<int> fds{supervisor_.listener_fd(), supervisor_.fd(), child_signals_.fd(),
                         inbox_->fd(), machine_.watches_lease() ? lease_->loss_fd() : -1};
    const std::vector<int> of_commands = commands_.fds();
    fds.insert(fds.end(), of_commands.begin(), of_commands.end());
    std::vector<pollfd> watched;
    for (const int fd : fds) {
      watched.push_back({.fd = fd, .events = POLLIN, .revents = 0});
    }
    const nanoseconds wake_at = std::min(machine_.wake_time(take_reading()), commands_.wake_time());
    pauses_.plan(boot_time(), wake_at);
    timer_.poll_until(watched, wake_at);
    while (child_signals_.next()) {
    }
    static_cast<void>(children_.status_of(0));
    inbox_->run();
    commands_.log_background_output();
    if (watched[1].revents != 0) {
      supervisor_.hear([this](const Words& words) {
        machine_.on_message(words, take_reading());
        perform_actions();
      });
    }
    if (watched[0].revents != 0 && supervisor_.accept()) {
      machine_.on_supervisor_connected(boot_time());
    }
  }

  void perform_actions() {
    while (const auto action = machine_.next(take_reading())) {
      std::visit([this](const auto& one) { this->perform(one); }, *action);
    }
  }

  // Moves a callback of the library to this thread.
  [[nodiscard]] Executor executor() {
    return [inbox = inbox_, this](std::function<void()> call) {
      inbox->put([this, call = std::move(call)] {
        call();
        perform_actions();
      });
    };
  }

  void acquire(LeaseOptions options) {
    auto on_result = [this, options](Result<std::unique_ptr<Lease>> result) mutable {
      if (result) {
        lease_ = std::move(*result);
        machine_.on_acquired(lease_->token(), take_reading());
      } else if (options.fifo && result.error().code == Errc::bad_config) {
        options.fifo = false;  // These lock servers have no queue.
        acquire(options);
      } else {
        machine_.on_refused(result.error());
      }
    };
    Lease::async_acquire(std::move(options), executor(), std::move(on_result),
                         cancellation_.get_token());
  }

  void perform(const GuardAction::Acquire& action) {
    LeaseOptions options;
    options.name = action.settings.lock;
    options.command = action.settings.description;
    options.timeout = action.settings.timeout;
    options.stop_timeout = action.settings.stop_timeout;
    options.fifo = true;
    ignore_turns_on_plain_servers();
    options.on_wait = [post = executor(), this](const Waiting& waiting) {
      post([this, why = waiting.why] { machine_.on_waiting(why); });
    };
    cancellation_ = std::stop_source();
    acquire(std::move(options));
  }

  void perform(GuardAction::CancelAcquire) { cancellation_.request_stop(); }

  void perform(GuardAction::Release) {
    async_release_lease(std::move(lease_), TimeLimit::at_least(kReleaseLimit), executor(),
                        [this](const Result<void>&) { machine_.on_released(take_reading()); });
  }

  void perform(GuardAction::DropLease) { lease_.reset(); }

  void perform(GuardAction::ReportLoss) {
    const GuardSettings& settings = machine_.settings();
    const nanoseconds now = boot_time();
    const std::string why = pauses_.explain_loss(loss_summary(*lease_), now,
                                                 now - lease_->elapsed(), settings.timeout) +
                            renewal_problems(*lease_);
    say("lock " + settings.lock + " is lost: " + why + "; stopping the package");
    supervisor_.tell({"lost", why});
  }

  void perform(const GuardAction::OpenWatchdog& action) {
    auto opened = Watchdog::open(action.device, action.ladder);
    if (!opened) {
      machine_.on_watchdog_opened(std::unexpected(opened.error()), take_reading());
      return;
    }
    watchdog_ = std::move(*opened);
    machine_.on_watchdog_opened(watchdog_->time(), take_reading());
  }

  void perform(GuardAction::FeedWatchdog) { watchdog_->feed(); }

  void perform(GuardAction::DisarmWatchdog) {
    watchdog_->disarm();
    watchdog_.reset();
  }

  void perform(const ProcessAction::Any& action) {
    if (const auto swept = commands_.perform(action)) {
      machine_.on_swept(*swept, boot_time());
    }
  }

  void perform(GuardAction::AbortCommand) { commands_.abort(); }
  void perform(const GuardAction::Send& action) { supervisor_.tell(action.words); }
  void perform(GuardAction::Disconnect) { supervisor_.hang_up(); }
  static void perform(const GuardAction::Log& action) { say(action.line); }

  const std::filesystem::path directory_;
  PackageTree tree_;
  Children children_;
  std::shared_ptr<CallInbox> inbox_;
  SignalReader child_signals_;
  BootTimer timer_;
  SupervisorLine supervisor_;
  PauseMeter pauses_;
  std::optional<Watchdog> watchdog_;
  std::unique_ptr<Lease> lease_;
  std::stop_source cancellation_;
  CommandRunner commands_;
  GuardMachine machine_;
};

}  // namespace

int guard_package(PackageGuardOptions options) {
  if (const auto supported = check_stop_support(); !supported) {
    say(supported.error().text);
    return 1;
  }
  if (const auto reserved = reserve_descriptors_for_stopping(); !reserved) {
    say(reserved.error().text);
    return 1;
  }
  // Who has inherited it would seem to be a guard that does not answer.
  ::fcntl(options.listener.get(), F_SETFD, FD_CLOEXEC);
  Guard(std::move(options)).run();
  static_cast<void>(Lease::wait_for_background(limit_for_exit(std::chrono::seconds(5))));
  return 0;
}

}  // namespace dexlock
