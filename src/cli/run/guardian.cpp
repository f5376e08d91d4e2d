#include "cli/run/guardian.hpp"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "cli/run/guarded_process.hpp"
#include "cli/run/hook.hpp"
#include "cli/run/rules/guardian_machine.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/standard_streams.hpp"
#include "client/api/server_condition.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/events.hpp"
#include "os/process/pause_meter.hpp"
#include "os/process/watchdog.hpp"

namespace dexlock {
namespace {

static_assert(kSighup == SIGHUP && kSigint == SIGINT && kSigquit == SIGQUIT &&
              kSigkill == SIGKILL && kSigterm == SIGTERM);

class Guardian {
 public:
  Guardian(const GuardianContext& context, const Sentinel::Program& program,
           std::optional<std::chrono::milliseconds> limit)
      : context_(context),
        options_(context.options),
        program_(program),
        machine_({.terms = {.lease = options_.lease.timeout, .stop = options_.lease.stop_timeout},
                  .time_limit = limit,
                  .stop_signal = options_.signal,
                  .signals_command_alone = options_.signals_command_alone,
                  .is_replaceable = options_.job.replace || options_.job.replaceable,
                  .has_watchdog = !options_.watchdog.empty(),
                  .has_degraded_hook = !options_.hooks.on_degraded.empty(),
                  .has_wanted_hook = !options_.hooks.on_wanted.empty()}) {}

  ProgramResult run() {
    for (GuardianStep step; step.kind != Kind::finish;) {
      step = machine_.next();
      perform(step);
    }
    return machine_.result();
  }

 private:
  using Kind = GuardianStep::Kind;

  void perform(const GuardianStep& step) {
    switch (step.kind) {
      case Kind::read_requests:
        return read_requests();
      case Kind::read_clock:
        return machine_.on_clock(now());
      case Kind::read_lease:
        return machine_.on_lease(context_.lease.holds(), context_.lease.elapsed());
      case Kind::read_program:
        return machine_.on_program(process_->take_report());
      case Kind::read_signals:
        return read_signals();
      case Kind::read_survivors:
      case Kind::read_workers:
        return machine_.on_survivors(process_->anything_left(step.kind == Kind::read_workers));
      case Kind::reap_hooks:
        return reap_hooks();
      case Kind::arm_watchdog:
        return arm_watchdog();
      case Kind::start:
        return start();
      case Kind::publish_deadlines:
        process_->set_deadline(machine_.kill_deadline());
        return context_.deadline_file.set(machine_.work_deadline());
      case Kind::feed_watchdog:
        return watchdog_->feed();
      case Kind::signal_all:
        return process_->signal_all(step.signal);
      case Kind::signal_command:
        return process_->signal_command(step.signal);
      case Kind::signal_workers:
        return process_->signal_workers(step.signal);
      case Kind::continue_all:
        return process_->signal_all(SIGCONT);
      case Kind::continue_sentinel:
        return process_->keep_guarded();
      case Kind::suspend_self:
        process_->take_terminal();
        ::raise(SIGSTOP);
        return;
      case Kind::give_terminal:
        return process_->give_terminal();
      case Kind::start_degraded_hook:
        degraded_hook_.emplace("--on-degraded", options_.hooks.on_degraded, context_.settings,
                               options_.hooks.limit);
        return;
      case Kind::start_wanted_hook:
        return start_wanted_hook();
      case Kind::report_loss:
        return report_loss();
      case Kind::report_overdue:
        return report_pause("the command was killed during the pause");
      case Kind::report_late_exit:
        return report_pause("the command may have outlasted its lease");
      case Kind::report_workers:
        return report_workers();
      case Kind::report_dead_sentinel:
        return complain_at_once(
            "a dex-lock helper process died, so the command could no longer be supervised and was "
            "killed");
      case Kind::wait:
        return wait(step.until);
      case Kind::finish:
        return finish();
    }
  }

  void read_requests() {
    for (Wanted& wanted : context_.wanted.take()) {
      machine_.on_release_request(wanted.who, wanted.replace);
      latest_request_ = std::move(wanted);
    }
  }

  void read_signals() {
    while (const auto signal = context_.signals.next()) {
      machine_.on_signal(*signal);
    }
  }

  void reap_hooks() {
    if (degraded_hook_ && degraded_hook_->ended()) {
      degraded_hook_.reset();
    }
    if (wanted_hook_ && wanted_hook_->ended()) {
      wanted_hook_.reset();
      machine_.on_wanted_hook_ended();
    }
  }

  void arm_watchdog() {
    if (auto opened = Watchdog::open(options_.watchdog, ladder_of(options_))) {
      machine_.on_watchdog_armed(watchdog_.emplace(std::move(*opened)).time());
    } else {
      machine_.on_start_failed({.code = watchdog_status(opened.error())});
    }
  }

  void start() {
    const RunHooks& later = options_.hooks;
    if (program_.words > 0 && (later.on_degraded + later.on_wanted + later.on_lost).empty()) {
      leave_streams({STDOUT_FILENO});  // Only the command needs it, and gets the sentinel's copy.
    }
    context_.deadline_file.set(machine_.work_deadline());
    auto started = GuardedProcess::start(context_.sentinel, program_, machine_.kill_deadline());
    if (started) {
      process_.emplace(std::move(*started));
    } else if (started.error().error == ETIME) {
      machine_.on_start_refused();
    } else {
      machine_.on_start_failed(Termination::with(report_start_error(started.error().error)));
    }
  }

  [[nodiscard]] ExitStatus report_start_error(int error) const {
    if (error == ECHILD) {
      complain_at_once(
          "the command was not started because a dex-lock helper process died; try again");
      return ExitStatus::failed;
    }
    complain_at_once(
        cannot_run(program_.line.empty() ? options_.command.front() : "/bin/sh", error));
    if (error == EMFILE || error == ENFILE || error == EAGAIN || error == ENOMEM) {
      return ExitStatus::failed;
    }
    return error == ENOENT ? ExitStatus::not_found : ExitStatus::not_executable;
  }

  void start_wanted_hook() {
    std::vector<std::string> settings = context_.settings;
    settings.push_back("DEXLOCK_WANTED_BY=" + latest_request_.who);
    settings.push_back("DEXLOCK_WANTED_MESSAGE=" + latest_request_.message);
    wanted_hook_.emplace("--on-wanted", options_.hooks.on_wanted, settings, options_.hooks.limit);
  }

  void report_loss() {
    const std::string why =
        pauses_.explain_loss(loss_summary(context_.lease), machine_.clock_reading().boot,
                             machine_.lease_start().boot, options_.lease.timeout);
    complain_at_once("lock " + options_.lease.name + " is lost: " + why + "; stopping the command" +
                     renewal_problems(context_.lease));
    report_other_user(process_->survivors());
  }

  void report_pause(const std::string& result) const {
    complain_at_once("lock " + options_.lease.name +
                     " is lost: this process was paused for too long (by a suspend, SIGSTOP or "
                     "overload); " +
                     result);
  }

  void report_workers() const {
    const auto workers = process_->workers();
    if (!workers.empty() && program_.words > 0) {  // A failed hook has its own message.
      complain_at_once(
          "the command did not succeed, so its background processes are stopped before lock " +
          options_.lease.name + " is released, such as " + std::to_string(workers.front().pid) +
          " (" + workers.front().command + ") | to let a daemon survive, start it with setsid");
    }
    report_other_user(workers);
  }

  static void report_other_user(const std::vector<ProcessStat>& processes) {
    const auto other = std::ranges::find_if(processes, [](const ProcessStat& process) {
      return ::kill(process.pid, 0) != 0 && errno == EPERM;
    });
    if (other != processes.end()) {
      complain_at_once("cannot stop process " + std::to_string(other->pid) + " (" + other->command +
                       "), which runs as another user; run dex-lock itself as that user");
    }
  }

  void wait(Nanoseconds until) {
    if (process_->has_new_report()) {
      return;
    }
    if (wanted_hook_) {
      until = std::min(until, boot_time() + wanted_hook_->next_check());
    }
    std::array<pollfd, 5> watched{
        pollfd{context_.signals.fd(), POLLIN, 0}, pollfd{context_.wanted.fd(), POLLIN, 0},
        pollfd{wanted_hook_ ? wanted_hook_->fd() : -1, POLLIN, 0},
        pollfd{machine_.has_lost_lock() ? -1 : context_.lease.loss_fd(), POLLIN, 0},
        pollfd{process_->ended() ? -1 : process_->news_fd(), POLLIN, 0}};
    pauses_.plan(machine_.clock_reading().boot, until);
    timer_.poll_until(watched, until);
  }

  void finish() {
    if (watchdog_) {
      watchdog_->disarm();  // No process is left that would have to be stopped.
    }
    if (process_) {
      process_->take_terminal();
    }
  }

  const GuardianContext& context_;
  const RunOptions& options_;
  const Sentinel::Program& program_;
  GuardianMachine machine_;
  std::optional<Watchdog> watchdog_;
  std::optional<GuardedProcess> process_;
  std::optional<Hook> degraded_hook_;
  std::optional<Hook> wanted_hook_;
  Wanted latest_request_;
  BootTimer timer_;
  PauseMeter pauses_;
};

}  // namespace

ProgramResult run_guarded_program(const GuardianContext& context, const Sentinel::Program& program,
                                  std::optional<std::chrono::milliseconds> limit) {
  return Guardian(context, program, limit).run();
}

int watchdog_status(const Error& error) {
  complain("--watchdog: " + error.text);
  return static_cast<int>(error.code == Errc::bad_argument ? ExitStatus::usage
                                                           : ExitStatus::failed);
}

}  // namespace dexlock
