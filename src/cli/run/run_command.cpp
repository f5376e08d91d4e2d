#include "cli/run/run_command.hpp"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "cli/run/caught_signals.hpp"
#include "cli/run/deadline_file.hpp"
#include "cli/run/die_of.hpp"
#include "cli/run/final_shutdown.hpp"
#include "cli/run/front.hpp"
#include "cli/run/guardian.hpp"
#include "cli/run/holding.hpp"
#include "cli/run/hook.hpp"
#include "cli/run/run_options.hpp"
#include "cli/run/scheduled_start.hpp"
#include "cli/run/sentinel.hpp"
#include "cli/run/waiting.hpp"
#include "cli/run/withdrawal.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/standard_streams.hpp"
#include "cli/text/unexpanded_key.hpp"
#include "client/api/command_support.hpp"
#include "client/api/server_condition.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/job.hpp"
#include "dexlock/lease.hpp"
#include "dexlock/one_shot.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/spare_descriptors.hpp"
#include "os/process/cgroup.hpp"
#include "os/process/watchdog.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

// A search for the command's processes needs one descriptor, and starting a hook needs four.
constexpr std::size_t kDescriptorsForStopping = 4;

int run_status_of(const RunOptions& options, const Error& error) {
  switch (error.code) {
    case Errc::bad_argument:
      return static_cast<int>(ExitStatus::usage);
    case Errc::done_already:
      return options.done_already;
    case Errc::superseded:
      return static_cast<int>(ExitStatus::superseded);
    case Errc::line_full:
      return static_cast<int>(ExitStatus::line_full);
    case Errc::held_by_other:
      return options.not_acquired;
    case Errc::no_quorum:
    case Errc::lease_lost:
      return static_cast<int>(ExitStatus::not_acquired);
    default:
      return static_cast<int>(ExitStatus::failed);
  }
}

// Reports why the lock was not acquired, and returns the exit status.
int report_refusal(const RunOptions& options, const Acquired& acquired,
                   const ScheduledStart& start) {
  const Error& error = acquired.lease.error();
  if (acquired.is_deadlock) {
    complain(error.text);
    return static_cast<int>(ExitStatus::not_acquired);
  }
  const bool is_busy = error.code == Errc::held_by_other || error.code == Errc::line_full ||
                       error.code == Errc::superseded;
  if (error.code == Errc::done_already && options.scheduled) {
    if (const auto message = start.skip_message(error.text)) {
      complain(*message);
    }
  } else if (error.code == Errc::done_already
                 ? options.verbose
                 : !(is_busy && options.quiet) && !acquired.is_expected) {
    // Some reasons already name the lock, and a request for several locks names each of them.
    const std::string lock = "lock " + options.lease.name;
    const bool needs_name = error.code == Errc::held_by_other && options.any.empty() &&
                            options.also.empty() && !error.text.contains(lock + ' ');
    complain((needs_name ? lock + ": " : "") + error.text);
  }
  return run_status_of(options, error);
}

// Nothing: it may ask for the lock.
std::optional<int> ask_before(const RunOptions& options, const CaughtSignals& signals) {
  if (options.hooks.before.empty()) {
    return std::nullopt;
  }
  std::string names;
  for (const std::string& name : names_asked_for(options)) {
    names += (names.empty() ? "" : " ") + name;
  }
  // Of a pool nobody knows yet which one it will be.
  const std::string name = options.any.empty() ? options.lease.name : "";
  std::vector<std::string> settings{"DEXLOCK_NAME=" + name, "DEXLOCK_NAMES=" + names};
  if (options.scheduled) {
    settings.push_back("DEXLOCK_DUE=" + options.job.once);
  }
  Hook hook("--before", options.hooks.before, settings, options.hooks.limit);
  int signal = 0;
  const auto status = run_hook(hook, signals, signal);
  if (!status) {
    return W_EXITCODE(0, signal);
  }
  if (*status == 0) {
    return std::nullopt;
  }
  complain("--before exited with status " + std::to_string(*status) +
           ", so dex-lock did not try to acquire \"" + names + '"');
  return W_EXITCODE(options.not_acquired, 0);
}

// Who reads what it says may be gone: no reason to end, nor for the command to.
void outlive_readers() {
  sigset_t pipe;
  sigemptyset(&pipe);
  sigaddset(&pipe, SIGPIPE);
  ::pthread_sigmask(SIG_BLOCK, &pipe, nullptr);
}

// As waitpid tells it.
int run(RunOptions& options, Result<Sentinel> begun, Front* front) {
  set_process_command(options.scheduled ? scheduled_fingerprint(options.command)
                                        : command_fingerprint(options.command));
  if (!options.watchdog.empty()) {  // before it waits for the lock
    const auto watchdog = Watchdog::open(options.watchdog, ladder_of(options));
    if (!watchdog) {
      return W_EXITCODE(watchdog_status(watchdog.error()), 0);
    }
    watchdog->disarm();
  }
  const auto group = options.cgroup ? Cgroup::make() : std::nullopt;
  const Cgroup* in_group = group ? &*group : nullptr;
  if (!begun) {
    complain(begun.error().text);
    return W_EXITCODE(static_cast<int>(ExitStatus::failed), 0);
  }
  Sentinel sentinel = std::move(*begun);  // ends before the group goes
  if (!reserve_descriptors(kDescriptorsForStopping)) {
    complain(std::string("cannot reserve the file descriptors for stopping the command: ") +
             std::strerror(errno) + "; raise the limit on open files (ulimit -n)");
    return W_EXITCODE(static_cast<int>(ExitStatus::failed), 0);
  }
  // The window of --min-hold outlives all work.
  if (group && !options.min_hold) {
    options.lease.work = WorkPlace{.cgroup = group->path(), .process = sentinel.pid()};
  }
  const CaughtSignals signals;
  if (const auto status = ask_before(options, signals)) {
    return *status;
  }
  if (options.verbose) {
    if (const auto scope = lock_scope()) {
      complain_at_once("lock scope: " + *scope);
    }
  }
  if (LockName::parse(options.lease.name)) {  // a name that is refused leaves nothing behind
    if (const auto change = change_of_locks()) {
      complain_at_once(*change);
    }
  }
  const WantedNews wanted;
  if (!options.hooks.on_wanted.empty() || options.job.replace || options.job.replaceable) {
    options.job.on_wanted = wanted.listener();
  }
  ScheduledStart start(options, signals);
  std::optional<Acquired> result = start.acquire();
  for (; !result; result = start.acquire()) {
    if (const auto status = ask_before(options, signals)) {
      return *status;
    }
  }
  Acquired& acquired = *result;
  if (acquired.signal) {
    limit_wait_in_final_shutdown();
    if (acquired.lease) {
      static_cast<void>((*acquired.lease)->release(limit_for_servers(kReleaseLimit)));
    }
    wait_for_withdrawal(signals, options.quiet);
    return W_EXITCODE(0, *acquired.signal);
  }
  if (!acquired.lease) {
    if (auto why = unexpanded_key_error(options.job.once);
        why && acquired.lease.error().code == Errc::done_already) {
      acquired.lease.error() = {Errc::bad_argument, std::move(*why)};
    }
    const int status = report_refusal(options, acquired, start);
    wait_for_withdrawal(signals, options.quiet);
    return W_EXITCODE(status, 0);
  }
  Lease& lease = **acquired.lease;
  if (!options.any.empty()) {
    options.lease.name = lease.tokens().begin()->first;
  }
  if (options.verbose) {
    for (const auto& [name, token] : lease.tokens()) {
      complain_at_once("lock " + name + " held with token " + std::to_string(token));
    }
  }
  if (runs_other_command(lease) && ::isatty(STDERR_FILENO) == 1) {
    complain_at_once("this run does not count as the scheduled job " + options.lease.name +
                     ", because its command differs | to rerun the job, use its exact command and "
                     "arguments, or its whole cron line");
  }
  auto deadline_file = DeadlineFile::create();
  if (!deadline_file) {
    static_cast<void>(lease.release(limit_for_servers(kReleaseLimit)));
    complain(deadline_file.error().text);
    return W_EXITCODE(static_cast<int>(ExitStatus::failed), 0);
  }
  return run_under_lock({options, signals, sentinel, in_group, front, wanted},
                        std::move(*acquired.lease), std::move(*deadline_file));
}

// Waits until the connections are closed, then exits without destructors, which would only page in
// unused memory.
[[noreturn]] void end_run(int wait_status) {
  // With --any, the requests for the other locks may still be queued, and a warning needs stderr.
  static_cast<void>(wait_for_releases(limit_for_exit(kReleaseLimit)));
  static_cast<void>(give_up_releases());
  leave_streams({STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO});
  static_cast<void>(Lease::wait_for_background(limit_for_exit(kReleaseLimit)));
  ::_exit(end_like(wait_status));
}

}  // namespace

int run_command(std::span<const std::string> words) {
  share_one_heap();
  auto sentinel = Sentinel::begin(words);
  outlive_readers();
  RunOptions options;
  options.job.started = std::chrono::steady_clock::now();  // The time of --before counts too.
  if (const auto status = read_run_options(words, options)) {
    return *status;
  }
  if (options.explain) {
    explain(options);
  }
  if (!options.min_hold) {
    end_run(run(options, std::move(sentinel), nullptr));
  }
  if (sentinel) {
    sentinel->end();  // the holder has one of its own
  }
  std::optional<int> status;
  auto front = Front::begin(status);
  if (!front) {
    complain(front.error().text);
    return static_cast<int>(ExitStatus::failed);
  }
  if (status) {
    return *status;
  }
  end_run(run(options, Sentinel::begin(words), &*front));
}

}  // namespace dexlock
