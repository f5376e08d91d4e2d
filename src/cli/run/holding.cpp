#include "cli/run/holding.hpp"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/run/background_fate.hpp"
#include "cli/run/die_of.hpp"
#include "cli/run/final_shutdown.hpp"
#include "cli/run/guardian.hpp"
#include "cli/run/hook.hpp"
#include "cli/run/outer_runs.hpp"
#include "cli/run/rules/holding_machine.hpp"
#include "cli/run/unnoticed_expiry.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/standard_streams.hpp"
#include "client/api/async_calls.hpp"
#include "client/api/scheduled_jobs.hpp"
#include "client/api/server_condition.hpp"
#include "client/backends/backend.hpp"
#include "client/host/who_text.hpp"
#include "dexlock/job.hpp"
#include "dexlock/outcome.hpp"
#include "os/duration_text.hpp"
#include "os/signal_names.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr milliseconds kSignalPoll{100};
constexpr std::chrono::seconds kOutcomeRetryPause{5};

// Carries out the steps of a HoldingMachine. It never waits for a reader of its output.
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
        guarded_{options_,
                 lease_,
                 sentinel_,
                 signals_,
                 deadline_file_,
                 context.wanted,
                 with_exported_choices(settings())},
        granted_at_(boot_time() - lease_.elapsed()),
        tokens_(lease_.tokens()),
        previous_(lease_.previous()),
        machine_({.previous = kind_of(previous_),
                  .has_acquire_hook = !options_.hooks.on_acquire.empty(),
                  .runs_once = !options_.job.once.empty()}) {}

  // Returns the exit status, in the form that waitpid reports.
  int go() {
    for (HoldingStep step = machine_.next(); step != HoldingStep::exit; step = machine_.next()) {
      perform(step);
    }
    return wait_status();
  }

 private:
  void perform(HoldingStep step) {
    const ProgramResult& last = machine_.last_program();
    switch (step) {
      case HoldingStep::run_fence_hook:
        return run_locked_hook("--fence-previous", options_.hooks.fence_previous,
                               {"DEXLOCK_PREVIOUS_TOKEN=" + std::to_string(previous_->token),
                                "DEXLOCK_PREVIOUS_OWNER=" + previous_->who,
                                "DEXLOCK_PREVIOUS_HOST=" + host_of(*previous_)});
      case HoldingStep::run_acquire_hook:
        return run_locked_hook("--on-acquire", options_.hooks.on_acquire, {});
      case HoldingStep::run_command:
        return run_program({.words = options_.command.size()}, options_.max_run);
      case HoldingStep::record_fence:
        return record_fence();
      case HoldingStep::report_unknown_previous:
        return complain_at_once(
            "warning: --fence-previous fenced nobody, because the previous holder of lock " +
            options_.lease.name +
            " is unknown | the lock servers may have lost later grants, and list only: " +
            previous_->who + " | check that no earlier job is still running on any host");
      case HoldingStep::report_too_late:
        return complain_at_once("lock " + options_.lease.name +
                                " is lost; the command was not started" + renewal_problems(lease_));
      case HoldingStep::report_replaced:
        return complain_at_once("the command was stopped because a newer run replaced it: " +
                                last.replaced_by);
      case HoldingStep::report_ran_too_long:
        return complain_at_once("the command ran for longer than --max-run and was stopped");
      case HoldingStep::report_hook_interrupted:
        return complain_at_once(hook_option_ + " was interrupted; the command was not started");
      case HoldingStep::report_hook_failed:
        return complain_at_once(hook_option_ + ' ' + failure_text(last) +
                                "; the command was not started");
      case HoldingStep::report_job_not_done:
        return complain_at_once(
            "job " + options_.job.once + " does not count as done, because dex-lock received " +
            signal_name(*last.received_signal) + "; the next run will repeat it");
      case HoldingStep::dismiss_sentinel:
        return sentinel_.let_go();  // It exits while the lock is being released.
      case HoldingStep::kill_leftovers:
        return sentinel_.end();
      case HoldingStep::note_job_done:
        job_done_ = true;
        return note_job_done(lease_);
      case HoldingStep::note_outcome:
        return record_outcome();
      case HoldingStep::hold_for_minimum:
        leave_streams({STDIN_FILENO, STDOUT_FILENO});  // Errors may still be printed.
        return stay();
      case HoldingStep::release:
        return release();
      case HoldingStep::run_lost_hook:
        return run_lost_hook();
      case HoldingStep::exit:
        return;
    }
  }

  [[nodiscard]] int wait_status() const {
    return W_EXITCODE(machine_.status().code, machine_.status().signal);
  }

  [[nodiscard]] std::vector<std::string> settings() const {
    std::string tokens;
    for (const auto& [name, token] : lease_.tokens()) {
      tokens += (tokens.empty() ? "" : " ") + name + '=' + std::to_string(token);
    }
    std::vector<std::string> all{"DEXLOCK_TOKENS=" + tokens,
                                 "DEXLOCK_TOKEN=" + std::to_string(lease_.token()),
                                 "DEXLOCK_NAME=" + options_.lease.name,
                                 held_around_command(tokens),
                                 outer_tokens_setting(),
                                 "DEXLOCK_DEADLINE_FILE=" + deadline_file_.path()};
    if (options_.scheduled) {
      all.push_back("DEXLOCK_DUE=" + options_.job.once);
    }
    return all;
  }

  void record_outcome() {
    const auto duration = std::chrono::floor<milliseconds>(boot_time() - began_at_);
    outcome_ = JobOutcome{.exit_status = machine_.status().shell_status(),
                          .succeeded = machine_.has_succeeded(),
                          .started = std::chrono::system_clock::now() - duration,
                          .duration = duration,
                          .host = system_host_name()};
  }

  // Monitors would otherwise see a running job until the release. This starts a write for each
  // lock that has none yet, or whose write has failed.
  void publish_outcome() {
    for (const auto& [name, token] : tokens_) {
      auto& write = outcome_writes_[name];
      if (outcome_ && (!write.valid() || (has_ended(write) && !write.get()))) {
        const auto ended = std::make_shared<std::promise<bool>>();
        write = ended->get_future();
        async_store_outcome(name, token, *outcome_,
                            [ended](bool is_stored) { ended->set_value(is_stored); });
      }
    }
  }

  static bool has_ended(const std::shared_future<bool>& write, nanoseconds limit = {}) {
    return write.valid() && write.wait_for(limit) == std::future_status::ready;
  }

  [[nodiscard]] bool is_outcome_published() const {
    return !outcome_writes_.empty() && std::ranges::all_of(outcome_writes_, [](const auto& write) {
      return has_ended(write.second) && write.second.get();
    });
  }

  void run_program(Sentinel::Program program, std::optional<milliseconds> limit) {
    program.settings.insert(program.settings.begin(), guarded_.settings.begin(),
                            guarded_.settings.end());
    program.group = group_;
    machine_.on_program_ended(run_guarded_program(guarded_, program, limit));
    const ProgramResult& result = machine_.last_program();
    if (result.fate == ProgramResult::Fate::lost && result.was_revoked &&
        report_unnoticed_expiry(tokens_)) {
      machine_.on_unnoticed_expiry();
    }
  }

  void run_locked_hook(const std::string& option, const std::string& line,
                       std::vector<std::string> settings) {
    hook_option_ = option;
    run_program({.line = line, .settings = std::move(settings)}, options_.hooks.limit);
  }

  static std::string host_of(const Predecessor& previous) {
    return previous.known ? parse_who(previous.who).value_or(WhoParts()).host : "";
  }

  static HoldingSettings::Previous kind_of(const std::optional<Predecessor>& previous) {
    using enum HoldingSettings::Previous;
    return !previous ? none : host_of(*previous).empty() ? unknown : known;
  }

  void record_fence() {
    const auto recorded = lease_.fenced(options_.lease.timeout);
    if (!recorded) {
      complain_at_once(
          "the command was not started; dex-lock could not record the result of --fence-previous "
          "on the lock servers: " +
          recorded.error().text);
    }
    machine_.on_fence_recorded(recorded.has_value());
  }

  static std::string failure_text(const ProgramResult& hook) {
    if (hook.fate == ProgramResult::Fate::ran_too_long) {
      return "took too long";
    }
    return hook.status.signal != 0 ? "failed: signal " + std::to_string(hook.status.signal)
                                   : "failed: status " + std::to_string(hook.status.code);
  }

  // Holds the lock for the rest of --min-hold. The caller waits for that only if its exit would
  // kill this process.
  void stay() {
    if (front_ == nullptr) {
      return;
    }
    sentinel_.end();
    nanoseconds end = granted_at_ + *options_.min_hold;
    if (const auto& run = options_.scheduled) {  // The next run must find the lock free.
      end = std::min(end, run->on_boot_clock(run->times.next_may_start));
    }
    const auto left = std::chrono::ceil<std::chrono::seconds>(end - boot_time());
    const BackgroundFate fate = background_fate(::getppid());
    if (left.count() <= 0 || (fate == BackgroundFate::killed && machine_.was_interrupted())) {
      return;
    }
    publish_outcome();
    const nanoseconds write_end = std::min<nanoseconds>(end, boot_time() + kReleaseLimit);
    for (const auto& [name, write] : outcome_writes_) {
      has_ended(write, write_end - boot_time());
    }
    if (fate == BackgroundFate::ends_with_caller) {
      complain_at_once("warning: --min-hold ends early if this container or service exits within " +
                       duration_text(left) +
                       ", and the job may then run again; start dex-lock with exec" +
                       (options_.scheduled ? "" : ", or use --once"));
    }
    if (fate != BackgroundFate::killed) {
      front_->let_go(wait_status());
    } else if (!options_.quiet) {
      complain_at_once(
          "waiting " + duration_text(left) +
          " for --min-hold, because this container or service ends when dex-lock exits");
    }
    has_stayed_ = lease_.holds();
    while (wait_until(is_outcome_published()
                          ? end
                          : std::min<nanoseconds>(end, boot_time() + kOutcomeRetryPause),
                      lease_, signals_) &&
           boot_time() < end) {
      publish_outcome();
    }
  }

  // This is the last use of the lease. The sentinel exits during the release, but the cgroup stays.
  // If this process is killed, the empty cgroup proves that the work has ended.
  void release() {
    // Storing it again could replace the later outcome of another shared holder.
    if (outcome_ && !is_outcome_published()) {
      note_outcome(lease_, *outcome_);
    }
    const auto told = std::make_shared<std::promise<Result<void>>>();
    auto outcome = told->get_future();
    const auto at_once = [](const std::function<void()>& call) { call(); };
    const milliseconds limit =
        std::max(kReleaseLimit,
                 job_done_ ? std::chrono::ceil<milliseconds>(lease_.remaining()) : milliseconds(0));
    const bool was_held = lease_.holds();
    const nanoseconds lease_end = boot_time() - lease_.elapsed() + options_.lease.timeout;
    async_release_lease(std::move(held_), TimeLimit::at_least(limit), at_once,
                        [told](Result<void> released) { told->set_value(std::move(released)); });
    sentinel_.end();
    if (machine_.was_interrupted() || has_stayed_) {
      limit_wait_in_final_shutdown();
    }
    if (!wait_until_recorded(outcome, limit)) {
      limit_wait_in_final_shutdown();
      complain_at_once(job_done_
                           ? "interrupted before the job was recorded as done; it may run again"
                           : "interrupted while the release was not confirmed; the lock becomes "
                             "free when its lease expires");
      return;
    }
    const auto released = outcome.get();
    if (!released && !machine_.has_lost_lock()) {
      const bool unsure = job_done_ && released.error().code == Errc::no_quorum;
      std::string text = released.error().text;
      text.insert(std::min(text.find(" | "), text.size()), unsure ? "; the job may run again" : "");
      complain_at_once(text);
    }
    // After a pause, the command can exit before the next renewal would have shown the loss.
    const bool was_revoked = !was_held || (!released && released.error().code == Errc::lease_lost);
    if (was_revoked && boot_time() < lease_end && !has_stayed_ && machine_.has_started_program() &&
        report_unnoticed_expiry(tokens_)) {
      machine_.on_unnoticed_expiry();
    }
  }

  // An outage can make this last for the rest of the lease. Returns false if a signal ends it.
  bool wait_until_recorded(const std::future<Result<void>>& outcome, milliseconds limit) {
    if (outcome.wait_for(kReleaseLimit) == std::future_status::ready) {
      return true;
    }
    // Cron would mail this notice even if the release then succeeds. A failure is always reported.
    if (limit > kReleaseLimit &&
        (!options_.scheduled || options_.verbose || ::isatty(STDERR_FILENO) == 1)) {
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

  void run_lost_hook() {
    if (!options_.hooks.on_lost.empty()) {
      Hook hook("--on-lost", options_.hooks.on_lost, guarded_.settings, options_.hooks.limit);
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
  const GuardianContext guarded_;
  nanoseconds granted_at_;  // This is a time on the boot clock.
  const nanoseconds began_at_ = boot_time();
  const std::map<std::string, std::uint64_t> tokens_;
  const std::optional<Predecessor> previous_;
  HoldingMachine machine_;
  std::string hook_option_;  // This names the latest hook that has run under the lock.
  std::optional<JobOutcome> outcome_;
  std::map<std::string, std::shared_future<bool>> outcome_writes_;
  bool job_done_ = false;
  bool has_stayed_ = false;  // The lease may then have expired long after the command's exit.
};

}  // namespace

int run_under_lock(const RunContext& context, std::unique_ptr<Lease> lease,
                   DeadlineFile deadline_file) {
  return Holding(context, std::move(lease), std::move(deadline_file)).go();
}

}  // namespace dexlock
