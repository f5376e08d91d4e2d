#include "cli/run/holding.hpp"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <future>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/run/background_fate.hpp"
#include "cli/run/guarded_process.hpp"
#include "cli/run/guardian.hpp"
#include "cli/run/hook.hpp"
#include "cli/run/outer_runs.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/standard_streams.hpp"
#include "client/api/async_calls.hpp"
#include "client/api/server_condition.hpp"
#include "client/backends/backend.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/job.hpp"
#include "dexlock/outcome.hpp"
#include "os/duration_text.hpp"
#include "os/process/watchdog.hpp"
#include "os/signal_names.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr milliseconds kSignalPoll{100};

// Runs everything between the grant and the release. It never waits for a reader of its output.
class Holding {
 public:
  Holding(const RunContext& context, std::unique_ptr<Lease> lease, DeadlineFile deadline_file)
      : options_(context.options),
        held_(std::move(lease)),
        lease_(*held_),
        sentinel_(context.sentinel),
        group_(context.group),
        front_(context.front),
        signals_(context.signals),
        deadline_file_(std::move(deadline_file)),
        watched_{options_,       lease_,         signals_,
                 deadline_file_, context.wanted, with_exported_choices(settings())},
        granted_at_(boot_time() - lease_.elapsed()) {}

  // Returns the exit status, in the form that waitpid reports.
  int go() {
    if (const auto previous = lease_.previous()) {
      if (const auto status = fence(*previous)) {
        return *status;
      }
    }
    if (!options_.hooks.on_acquire.empty()) {
      if (const auto status = prepare("--on-acquire", options_.hooks.on_acquire, {})) {
        return *status;
      }
    }
    const Done command = work({.words = options_.command.size()}, options_.max_run);
    if (command.failure) {
      return give_up(exit_with(*command.failure));
    }
    sentinel_.let_go();  // It exits while the lock is being released.
    if (command.too_long && !command.lost) {
      complain_at_once("the command ran for longer than --max-run and was stopped");
    }
    const int status =
        command.failed_by_time ? exit_with(*command.failed_by_time) : command.wait_status;
    if (status == 0 && !options_.job.once.empty()) {
      finish_job(command.told_to_end);
    }
    if (!command.lost) {
      record_outcome(status, was_interrupted(command.told_to_end));
      leave_streams({STDIN_FILENO, STDOUT_FILENO});  // Errors may still be printed.
      stay(status, was_interrupted(command.told_to_end));
      release();
    }
    tell_loss();
    return status;
  }

 private:
  struct Done {
    std::optional<int> failure;  // This is the exit status if the program was not started.
    std::optional<ExitStatus> failed_by_time;
    int wait_status = 0;
    std::optional<int> told_to_end;  // `run` has received this signal.
    bool lost = false;
    bool too_long = false;
    bool replaced = false;
  };

  static int exit_with(int status) { return W_EXITCODE(status, 0); }
  static int exit_with(ExitStatus status) { return exit_with(static_cast<int>(status)); }

  [[nodiscard]] std::vector<std::string> settings() const {
    std::string tokens;
    for (const auto& [name, token] : lease_.tokens()) {
      tokens += (tokens.empty() ? "" : " ") + name + '=' + std::to_string(token);
    }
    return {"DEXLOCK_TOKENS=" + tokens,
            "DEXLOCK_TOKEN=" + std::to_string(lease_.token()),
            "DEXLOCK_NAME=" + options_.lease.name,
            held_around_command(tokens),
            outer_tokens_setting(),
            "DEXLOCK_DEADLINE_FILE=" + deadline_file_.path()};
  }

  // A command that was asked to terminate may exit with 0 before its work is complete. SIGHUP is
  // different: a command that survives it has treated it as a request to reload.
  static bool was_interrupted(std::optional<int> signal) { return signal && *signal != SIGHUP; }

  void record_outcome(int wait_status, bool interrupted) {
    constexpr int kSignalStatusBase = 128;
    const auto duration = std::chrono::floor<milliseconds>(boot_time() - began_at_);
    note_outcome(
        lease_, {.exit_status = WIFSIGNALED(wait_status) ? kSignalStatusBase + WTERMSIG(wait_status)
                                                         : WEXITSTATUS(wait_status),
                 .succeeded = wait_status == 0 && !interrupted,
                 .started = std::chrono::system_clock::now() - duration,
                 .duration = duration});
  }

  void finish_job(std::optional<int> signal) {
    if (signal && was_interrupted(signal)) {
      complain_at_once("job " + options_.job.once +
                       " does not count as done, because dex-lock received " +
                       signal_name(*signal) + "; the next run will repeat it");
      return;
    }
    note_job_done(lease_);
    job_done_ = true;
  }

  // Runs one of the programs to its end, under the lock.
  Done work(Sentinel::Program program, std::optional<milliseconds> limit) {
    Done done;
    // If this process was paused after the grant, another client may hold the lock by now.
    const StopLadder ladder = ladder_of(options_);
    const nanoseconds began = boot_time() - lease_.elapsed();
    if (!lease_.holds() || lease_.elapsed() >= ladder.signal_at) {
      done.failure = too_late();
      return done;
    }
    // The watchdog is armed only while a program is running.
    std::optional<Watchdog> watchdog;
    if (!options_.watchdog.empty()) {
      auto opened = Watchdog::open(options_.watchdog, ladder);
      if (!opened) {
        done.failure = watchdog_status(opened.error());
        return done;
      }
      watchdog = std::move(*opened);
      if (!may_feed(lease_.elapsed(), watchdog->time(), ladder)) {
        watchdog->disarm();
        done.failure = too_late();
        return done;
      }
    }
    const Watchdog* armed = watchdog ? &*watchdog : nullptr;
    deadline_file_.set(began + ladder.signal_at);
    program.settings.insert(program.settings.begin(), watched_.settings.begin(),
                            watched_.settings.end());
    program.group = group_;
    auto process = GuardedProcess::start(sentinel_, program, began + ladder.kill_at);
    if (!process) {
      disarm(armed);
      const int error = process.error().error;
      done.failure = error == ETIME ? too_late() : not_run(program, error);
      return done;
    }
    const RunHooks& later = options_.hooks;
    if (program.words > 0 && (later.on_degraded + later.on_wanted + later.on_lost).empty()) {
      leave_streams({STDOUT_FILENO});  // Only the command needs it.
    }
    Guardian guardian(watched_, *process, limit, armed);
    guardian.watch();
    disarm(armed);  // No process is left that would have to be stopped.
    if (process->unguarded() && !guardian.lost()) {
      complain_at_once(
          "a dex-lock helper process died, so the command could no longer be supervised and was "
          "killed");
    }
    process->take_terminal();
    done.wait_status = process->wait_status();
    done.told_to_end = guardian.told_to_end();
    done.lost = guardian.lost();
    done.too_long = guardian.ran_too_long();
    done.replaced = guardian.replaced_by().has_value();
    if (done.lost) {
      done.failed_by_time = guardian.late() ? ExitStatus::lost_late : ExitStatus::lost;
    } else if (done.replaced) {
      complain_at_once("the command was stopped because a newer run replaced it: " +
                       *guardian.replaced_by());
      done.failed_by_time = ExitStatus::superseded;
    } else if (done.too_long) {
      done.failed_by_time = ExitStatus::ran_too_long;
    }
    lost_ = lost_ || done.lost;
    return done;
  }

  static void disarm(const Watchdog* watchdog) {
    if (watchdog != nullptr) {
      watchdog->disarm();
    }
  }

  // A holder describes itself as "USER@HOST pid N COMMAND", where USER may contain an @ too.
  static std::string host_of(const Predecessor& previous) {
    const std::size_t end = previous.who.find(" pid ");
    const std::size_t at = previous.who.rfind('@', end);
    return !previous.known || end == std::string::npos || at == std::string::npos
               ? ""
               : previous.who.substr(at + 1, end - at - 1);
  }

  // Unless the hook succeeds, the next holder also has to fence this predecessor. An unknown one is
  // recorded as fenced too, or it would hide the next holder that crashes.
  std::optional<int> fence(const Predecessor& previous) {
    const std::string host = host_of(previous);
    if (host.empty()) {
      complain_at_once(
          "warning: --fence-previous fenced nobody, because the previous holder of lock " +
          options_.lease.name +
          " is unknown | the lock servers may have lost later grants, and list only: " +
          previous.who + " | check that no earlier job is still running on any host");
    } else if (const auto status = prepare(
                   "--fence-previous", options_.hooks.fence_previous,
                   {"DEXLOCK_PREVIOUS_TOKEN=" + std::to_string(previous.token),
                    "DEXLOCK_PREVIOUS_OWNER=" + previous.who, "DEXLOCK_PREVIOUS_HOST=" + host})) {
      return status;
    }
    if (const auto recorded = lease_.fenced(options_.lease.timeout); !recorded) {
      complain_at_once(
          "the command was not started; dex-lock could not record the result of --fence-previous "
          "on the lock servers: " +
          recorded.error().text);
      return give_up(exit_with(ExitStatus::failed));
    }
    return std::nullopt;
  }

  // Runs a hook. Returns a wait status if the command must not be started.
  std::optional<int> prepare(const std::string& option, const std::string& line,
                             std::vector<std::string> settings) {
    const Done done = work({.line = line, .settings = std::move(settings)}, options_.hooks.limit);
    if (done.failure) {
      return give_up(exit_with(*done.failure));
    }
    if (done.lost) {
      tell_loss();
      return exit_with(*done.failed_by_time);
    }
    if (done.replaced) {
      return give_up(exit_with(ExitStatus::superseded));
    }
    if (const auto signal = interrupted_by(done)) {
      complain_at_once(option + " was interrupted; the command was not started");
      return give_up(W_EXITCODE(0, *signal));
    }
    if (done.too_long || done.wait_status != 0) {
      complain_at_once(
          option + ' ' +
          (done.too_long ? "took too long" : "failed: " + wait_status_text(done.wait_status)) +
          "; the command was not started");
      return give_up(exit_with(ExitStatus::failed));
    }
    return std::nullopt;
  }

  // Returns the signal that `run` has received, or that the terminal has sent to the hook.
  static std::optional<int> interrupted_by(const Done& done) {
    const int status = done.wait_status;
    const bool by_key =
        WIFSIGNALED(status) && (WTERMSIG(status) == SIGINT || WTERMSIG(status) == SIGQUIT);
    return by_key ? std::optional(WTERMSIG(status)) : done.told_to_end;
  }

  int too_late() {
    complain_at_once("lock " + options_.lease.name + " is lost; the command was not started" +
                     renewal_problems(lease_));
    lost_ = true;
    return static_cast<int>(ExitStatus::lost);
  }

  int not_run(const Sentinel::Program& program, int error) {
    if (error == ECHILD) {
      complain_at_once(
          "the command was not started because a dex-lock helper process died; try again");
      return static_cast<int>(ExitStatus::failed);
    }
    complain_at_once(
        cannot_run(program.line.empty() ? options_.command.front() : "/bin/sh", error));
    const bool short_of = error == EMFILE || error == ENFILE || error == EAGAIN || error == ENOMEM;
    return static_cast<int>(short_of          ? ExitStatus::failed
                            : error == ENOENT ? ExitStatus::not_found
                                              : ExitStatus::not_executable);
  }

  // Processes that a hook has left behind are killed before the lock is released.
  int give_up(int status) {
    sentinel_.end();
    record_outcome(status, true);
    release();
    tell_loss();
    return status;
  }

  static std::string wait_status_text(int status) {
    return WIFSIGNALED(status) ? "signal " + std::to_string(WTERMSIG(status))
                               : "status " + std::to_string(WEXITSTATUS(status));
  }

  // Holds the lock for the rest of --min-hold. The caller waits for that only if its exit would
  // kill this process.
  void stay(int wait_status, bool interrupted) {
    if (front_ == nullptr) {
      return;
    }
    sentinel_.end();
    const nanoseconds end = granted_at_ + *options_.min_hold;
    const auto left = std::chrono::ceil<std::chrono::seconds>(end - boot_time());
    const BackgroundFate fate = background_fate(::getppid());
    if (left.count() <= 0 || (fate == BackgroundFate::killed && interrupted)) {
      return;
    }
    if (fate == BackgroundFate::ends_with_caller) {
      complain_at_once("warning: --min-hold ends early if this container or service exits within " +
                       duration_text(left) +
                       ", and the job may then run again and lose its outcome; start dex-lock with "
                       "exec, or use --once");
    }
    if (fate != BackgroundFate::killed) {
      front_->let_go(wait_status);
    } else if (!options_.quiet) {
      complain_at_once(
          "waiting " + duration_text(left) +
          " for --min-hold, because this container or service ends when dex-lock exits");
    }
    wait_until(end, lease_, signals_);
  }

  // This is the last use of the lease. The sentinel exits during the release, but the cgroup stays.
  // If this process is killed, the empty cgroup proves that the work has ended.
  void release() {
    const auto told = std::make_shared<std::promise<Result<void>>>();
    auto outcome = told->get_future();
    const auto at_once = [](const std::function<void()>& call) { call(); };
    const milliseconds limit =
        std::max(kReleaseLimit,
                 job_done_ ? std::chrono::ceil<milliseconds>(lease_.remaining()) : milliseconds(0));
    async_release_lease(std::move(held_), TimeLimit::at_least(limit), at_once,
                        [told](Result<void> released) { told->set_value(std::move(released)); });
    sentinel_.end();
    if (!wait_until_recorded(outcome, limit)) {
      complain_at_once(job_done_
                           ? "interrupted before the job was recorded as done; it may run again"
                           : "interrupted while the release was not confirmed; the lock becomes "
                             "free when its lease expires");
      return;
    }
    if (const auto released = outcome.get(); !released && !lost_) {
      const bool unsure = job_done_ && released.error().code == Errc::no_quorum;
      std::string text = released.error().text;
      text.insert(std::min(text.find(" | "), text.size()), unsure ? "; the job may run again" : "");
      complain_at_once(text);
    }
  }

  // An outage can make this last for the rest of the lease. Returns false if a signal ends it.
  bool wait_until_recorded(const std::future<Result<void>>& outcome, milliseconds limit) {
    if (outcome.wait_for(kReleaseLimit) == std::future_status::ready) {
      return true;
    }
    if (limit > kReleaseLimit) {
      complain_at_once("job " + options_.job.once +
                       " is not recorded as done yet, because the lock servers are slow or "
                       "unavailable; retrying for up to " +
                       duration_text(limit - kReleaseLimit));
    }
    while (outcome.wait_for(kSignalPoll) != std::future_status::ready) {
      if (const auto signal = signals_.next();
          signal && ends_the_wait(*signal) && *signal != SIGHUP) {
        return false;
      }
    }
    return true;
  }

  void tell_loss() {
    if (lost_ && !options_.hooks.on_lost.empty()) {
      Hook hook("--on-lost", options_.hooks.on_lost, watched_.settings, options_.hooks.limit);
      int signal = 0;
      static_cast<void>(run_hook(hook, signals_, signal));
    }
  }

  const RunOptions& options_;
  std::unique_ptr<Lease> held_;
  Lease& lease_;  // This is valid until release().
  Sentinel& sentinel_;
  const Cgroup* group_;
  Front* front_;
  const CaughtSignals& signals_;
  const DeadlineFile deadline_file_;
  const Guardian::Watched watched_;
  nanoseconds granted_at_;  // This is a time on the boot clock.
  const nanoseconds began_at_ = boot_time();
  bool lost_ = false;
  bool job_done_ = false;
};

}  // namespace

int run_under_lock(const RunContext& context, std::unique_ptr<Lease> lease,
                   DeadlineFile deadline_file) {
  return Holding(context, std::move(lease), std::move(deadline_file)).go();
}

int watchdog_status(const Error& error) {
  complain("--watchdog: " + error.text);
  return static_cast<int>(error.code == Errc::bad_argument ? ExitStatus::usage
                                                           : ExitStatus::failed);
}

}  // namespace dexlock
