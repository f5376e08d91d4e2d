#include "cli/run/run_options.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <limits>
#include <map>
#include <utility>

#include "base/fields.hpp"
#include "base/quoted_text.hpp"
#include "cli/args/parse.hpp"
#include "cli/args/sharing_options.hpp"
#include "cli/run/flock_options.hpp"
#include "cli/run/run_notes.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/status_of.hpp"
#include "os/duration_text.hpp"
#include "os/platform/abilities.hpp"
#include "os/platform/clock.hpp"
#include "os/signal_names.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

bool read_optional(const std::string& text, const std::string& what,
                   std::optional<milliseconds>& value) {
  if (text.empty()) {
    return true;
  }
  milliseconds read{};
  if (!read_duration(text, kLeaseLimits, what, read)) {
    return false;
  }
  value = read;
  return true;
}

std::optional<int> read_schedule(const std::string& text, const std::optional<std::string>& grace,
                                 RunOptions& options) {
  if (options.lease.sharing.mode != Sharing::Mode::exclusive) {
    return usage_error("run: --schedule needs an exclusive lock; remove --shared or --of");
  }
  auto schedule = Schedule::parse(text);
  if (!schedule) {
    return usage_error("run: --schedule " + quoted_text(text) + ": " + schedule.error().text);
  }
  const WallTime now = wall_time();
  const DueRun times = schedule->run_starting_at(now);
  options.scheduled = ScheduledRun{std::move(*schedule), times, now, boot_time()};
  options.job.once = due_key(times.due);
  if (grace) {
    const auto length = parse_idle_time(*grace, std::chrono::seconds(0), "--grace");
    if (!length) {
      return usage_error("run: " + length.error().text);
    }
    options.scheduled->grace = *length;
  }
  return std::nullopt;
}

void tell_steps(const std::multimap<nanoseconds, std::string>& steps) {
  for (const auto& [at, what] : steps) {
    complain("  " + duration_text(std::chrono::duration_cast<milliseconds>(at)) + ": " + what);
  }
}

// Sorts the options into the sections of the help. Sections appear in the order in which their
// first options were added.
void group_options(CLI::App& app) {
  const auto group = [&](const char* title, std::initializer_list<const char*> names) {
    for (const char* name : names) {
      app.get_option(name)->group(title);
    }
  };
  group("common options", {"--help", "--timeout", "--wait", "--try", "--conflict-exit-code",
                           "--max-run", "--quiet", "--verbose"});
  group("stopping COMMAND",
        {"--stop-timeout", "--signal", "--signals-to", "--watchdog", "--no-cgroup", "--explain"});
  group("multiple locks and shared locks", {"--also", "--any", "--shared", "--permits", "--of"});
  group("jobs and queueing",
        {"--as", "--schedule", "--grace", "--once", "--done-exit-code", "--latest", "--replace",
         "--order", "--replaceable", "--waiting-max", "--fifo", "--min-hold"});
  group("hooks", {"--before", "--on-acquire", "--fence-previous", "--on-degraded", "--on-lost",
                  "--on-wanted", "--hook-timeout"});
}

}  // namespace

std::optional<int> read_run_options(std::span<const std::string> words, RunOptions& options) {
  // `NAME -- COMMAND` leaves all as it is, and needs no table of what there might be.
  if (words.size() > 2 && words[1] == "--" && !words[0].empty() && !words[0].starts_with('-')) {
    options.lease.name = words[0];
    options.lease.reservation_key = reservation_key_in(nullptr);
    options.command = words.subspan(2);
    options.lease.command = options.command.front();
    return std::nullopt;
  }
  CLI::App app(
      "Runs COMMAND while holding the lock NAME. If the lock is lost, COMMAND is stopped before "
      "another client can acquire the lock.",
      "dex-lock run");
  app.group("Hold a lock")->footer(std::string(kRunNotes));
  std::string timeout = "30";
  std::string stop_timeout = "0";
  std::string wait;
  std::string signal = "TERM";
  app.add_option(
         "--timeout", timeout,
         "the lock is lost if a majority of the lock servers cannot be reached for this long")
      ->type_name("SECONDS")
      ->capture_default_str();
  app.add_option("--stop-timeout", stop_timeout,
                 "extra time for COMMAND to stop before another client can acquire a lost lock")
      ->type_name("SECONDS")
      ->capture_default_str();
  auto* wait_option =
      app.add_option("--wait", wait, "wait at most this long for the lock; default: no limit")
          ->type_name("SECONDS");
  auto* try_flag =
      app.add_flag("--try", options.lease.try_once, "exit instead of waiting if the lock is held");
  try_flag->excludes(wait_option);
  auto* also_option =
      app.add_option("--also", options.also,
                     "also hold this lock; acquires all locks or none; can be repeated")
          ->type_name("NAME")
          ->allow_extra_args(false);
  auto* any_option =
      app.add_option(
             "--any", options.any,
             "acquire the first free lock among NAME and these locks; requires -- before COMMAND")
          ->type_name("NAME")
          ->excludes(also_option);
  const auto* key_option = add_key_option(app, "use the reservation with this key");
  auto* once_option = app.add_option("--once", options.job.once,
                                     "run the job KEY only once across all hosts; later runs skip "
                                     "COMMAND and exit with status 0")
                          ->type_name("KEY");
  std::string schedule;
  auto* schedule_option =
      app.add_option("--schedule", schedule,
                     "run the job once for the latest due time of this cron expression, such as "
                     "'7 3 * * 1-5' or 'CRON_TZ=UTC @daily', and let `dex-lock check` report "
                     "missed runs; the scheduler must use the same expression and time zone")
          ->type_name("EXPRESSION")
          ->excludes(once_option);
  std::optional<std::string> grace;
  app.add_option("--grace", grace,
                 "with --schedule, report the job as late if it has no success this long after a "
                 "due time; default: an hour, or until the next due time")
      ->type_name("DURATION")
      ->needs(schedule_option);
  app.add_option("--done-exit-code", options.done_already, "exit status if the job is already done")
      ->check(CLI::Range(0, 255))
      ->capture_default_str();
  auto* replace_flag = app.add_flag("--replace", options.job.replace,
                                    "stop the current holder and take over the lock; the holder "
                                    "must use --replace or --replaceable")
                           ->excludes(once_option)
                           ->excludes(try_flag);
  auto* latest_flag = app.add_flag("--latest", options.job.latest,
                                   "let the current holder finish, then run only the newest "
                                   "waiter; older waiters exit with status 120")
                          ->excludes(once_option)
                          ->excludes(replace_flag)
                          ->excludes(try_flag);
  schedule_option->excludes(replace_flag)->excludes(latest_flag);
  std::string order;
  app.add_option("--order", order,
                 "with --latest or --replace, rank this run by N, such as a build number; the "
                 "highest N wins (by default, the "
                 "run that started last wins)")
      ->type_name("N");
  auto* replaceable_flag =
      app.add_flag("--replaceable", options.job.replaceable,
                   "let a run with --replace stop COMMAND; this run then exits with status 120");
  std::optional<std::size_t> waiting_max;
  auto* waiting_option = app.add_option("--waiting-max", waiting_max,
                                        "exit with status 119 if N clients are already waiting")
                             ->type_name("N")
                             ->check(CLI::Range(0, 1'000'000))
                             ->excludes(latest_flag)
                             ->excludes(replace_flag);
  app.add_flag("--fifo", options.lease.fifo,
               "serve waiters strictly in order of arrival; costs one extra round trip");
  app.add_option("--signal", signal,
                 "signal to stop COMMAND with; KILL follows if COMMAND keeps running")
      ->type_name("SIGNAL")
      ->capture_default_str();
  std::string signals_to = "all";
  app.add_option(
         "--signals-to", signals_to,
         "send signals to COMMAND and its descendants (all) or only to COMMAND (command); applies "
         "to signals that `run` forwards and to the first signal from --replace or --max-run")
      ->type_name("all|command")
      ->check(CLI::IsMember({"all", "command"}))
      ->capture_default_str();
  SharingOptions sharing;
  sharing.add_to(app);
  app.add_option("-E,--conflict-exit-code", options.not_acquired,
                 "exit status if the lock was not acquired")
      ->check(CLI::Range(0, 255))
      ->capture_default_str();
  std::string max_run;
  app.add_option("--max-run", max_run, "stop COMMAND after this long and exit with status 123")
      ->type_name("SECONDS");
  std::string min_hold;
  app.add_option("--min-hold", min_hold,
                 "keep the lock for at least this long, even if COMMAND exits sooner; with "
                 "--schedule, only after a failure")
      ->type_name("SECONDS")
      ->excludes(once_option)
      ->excludes(replace_flag)
      ->excludes(replaceable_flag);
  RunHooks& hooks = options.hooks;
  app.add_option("--before", hooks.before,
                 "shell command to run first; if it fails, the lock is not requested")
      ->type_name("COMMAND");
  app.add_option(
         "--on-acquire", hooks.on_acquire,
         "shell command to run once the lock is acquired; if it fails, COMMAND is not started")
      ->type_name("COMMAND");
  app.add_option("--fence-previous", hooks.fence_previous,
                 "shell command to stop a previous holder that did not release the lock; if it "
                 "fails, COMMAND is not started")
      ->type_name("COMMAND");
  app.add_option("--on-degraded", hooks.on_degraded,
                 "shell command to run when renewals begin to fail")
      ->type_name("COMMAND");
  app.add_option("--on-lost", hooks.on_lost,
                 "shell command to run after the lock is lost and COMMAND has stopped")
      ->type_name("COMMAND");
  auto* wanted_option = app.add_option("--on-wanted", hooks.on_wanted,
                                       "shell command to run, while COMMAND continues, when "
                                       "another client requests the lock with `dex-lock ask`")
                            ->type_name("COMMAND");
  for (CLI::Option* one : {once_option, schedule_option, latest_flag, replace_flag,
                           replaceable_flag, waiting_option, wanted_option}) {
    one->excludes(also_option)->excludes(any_option);
  }
  std::string hook_limit = "60";
  app.add_option("--hook-timeout", hook_limit, "kill a hook that runs for longer than this")
      ->type_name("SECONDS")
      ->capture_default_str();
  app.add_option("--watchdog", options.watchdog,
                 "use this watchdog device, such as /dev/watchdog, to reset the machine if COMMAND "
                 "cannot be "
                 "stopped in time")
      ->type_name("FILE");
  app.add_flag("!--no-cgroup", options.cgroup, "do not run COMMAND in its own cgroup");
  app.add_flag("--explain", options.explain,
               "print the timeline for stopping COMMAND if the lock is lost, then run COMMAND");
  auto* quiet_flag = app.add_flag("-q,--quiet", options.quiet,
                                  "print nothing if the lock is busy; an outage is still reported, "
                                  "and exits with status 124 even with -E");
  app.add_flag("-v,--verbose", options.verbose, "print progress messages")->excludes(quiet_flag);
  group_options(app);
  app.add_option("NAME", options.lease.name, "name of the lock to hold")->required();
  // Behind `--` all is the command's. Without it, all behind NAME is.
  const auto dashes = std::ranges::find(words, "--");
  std::vector<std::string> pieces;  // a word like [a,b] is several
  const CLI::Option* command = nullptr;
  if (dashes == words.end()) {
    command = app.add_option("COMMAND", pieces, "command and arguments, after --")->required();
    app.positionals_at_end();
  }
  if (const auto advice = explain_flock_option(app, words)) {
    return usage_error(*advice + "; see dex-lock run --help");
  }
  if (const auto status = parse_words(app, {words.begin(), dashes})) {
    return status;
  }
  options.command =
      dashes != words.end()
          ? std::span(dashes + 1, words.end())
          : words.last(static_cast<std::size_t>(std::ranges::count(app.parse_order(), command)));
  if (dashes == words.end() && !options.any.empty()) {
    return usage_error("run: --any requires -- before COMMAND; see dex-lock run --help");
  }
  if (options.command.empty()) {
    return usage_error("run: COMMAND is required; see dex-lock run --help");
  }
  if (with_plain_dashes(options.command.front()) == "--") {
    return usage_error("run: --" + std::string(kLongDash));
  }
  if (app.count("--order") > 0 && !options.job.replace && !options.job.latest) {
    return usage_error("run: --order requires --replace or --latest; see dex-lock run --help");
  }
  if (app.count("--done-exit-code") > 0 && once_option->count() + schedule_option->count() == 0) {
    return usage_error(
        "run: --done-exit-code requires --once or --schedule; see dex-lock run --help");
  }
  if (!order.empty()) {
    order.erase(0, std::min(order.find_first_not_of('0'), order.size() - 1));
    options.job.order = parse_number(order, std::numeric_limits<std::uint64_t>::max());
    if (!options.job.order) {
      return usage_error("run: --order must be a whole number from 0 to 18446744073709551615");
    }
  }
  const auto shares = sharing.read();
  if (!shares) {
    return static_cast<int>(ExitStatus::usage);
  }
  if (options.job.latest && shares->mode != Sharing::Mode::exclusive) {
    return usage_error("run: --latest needs an exclusive lock; remove --shared or --of");
  }
  options.lease.sharing = *shares;
  if (const auto status =
          schedule_option->count() > 0 ? read_schedule(schedule, grace, options) : std::nullopt) {
    return status;
  }
  milliseconds wait_limit{};
  const auto number = signal_number(signal);
  if (!number) {
    complain("--signal: unknown signal \"" + signal + "\"");
  }
  const bool fine =
      number && read_duration(timeout, kLeaseLimits, "--timeout", options.lease.timeout) &&
      read_duration(stop_timeout, kStopLimits, "--stop-timeout", options.lease.stop_timeout) &&
      (wait.empty() || read_duration(wait, kStopLimits, "--wait", wait_limit)) &&
      read_optional(max_run, "--max-run", options.max_run) &&
      read_optional(min_hold, "--min-hold", options.min_hold) &&
      read_duration(hook_limit, kLeaseLimits, "--hook-timeout", hooks.limit);
  if (!fine) {
    return static_cast<int>(ExitStatus::usage);
  }
  if (!wait.empty()) {
    options.lease.wait = wait_limit;
    // No time to wait: one try, which takes the time that it takes.
    if (wait_limit.count() == 0) {
      options.lease.wait.reset();
      options.lease.try_once = true;
    }
  }
  options.lease.reservation_key = reservation_key_in(key_option);
  options.lease.strict_busy = options.quiet;
  options.signal = *number;
  options.signals_command_alone = signals_to == "command";
  options.job.waiting_max = waiting_max;
  options.lease.command = options.command.front();
  options.lease.fences = !hooks.fence_previous.empty();
  return std::nullopt;
}

std::vector<std::string> names_asked_for(const RunOptions& options) {
  std::vector<std::string> names = options.any;
  names.push_back(options.lease.name);
  names.insert(names.end(), options.also.begin(), options.also.end());
  return names;
}

void explain(const RunOptions& options) {
  const StopLadder ladder = ladder_of(options);
  const std::string signal =
      signal_name(options.signal) + " is sent to COMMAND and its descendants";
  const std::string kill = "KILL is sent to any remaining processes";
  std::multimap<nanoseconds, std::string> steps{{ladder.signal_at, signal},
                                                {ladder.kill_at, kill},
                                                {options.lease.timeout, "the lock is lost"}};
  if (!options.hooks.on_degraded.empty()) {
    steps.emplace(ladder.degraded_at, "--on-degraded runs");
  }
  if (!options.watchdog.empty()) {
    steps.emplace(ladder.gone_by, "the watchdog resets this machine if any process remains");
  }
  steps.emplace(ladder.gone_by, "another client can acquire the lock");
  complain(
      "timeline if renewals fail, counted from the last successful renewal (one is sent every " +
      duration_text(options.lease.timeout / 5) + "):");
  tell_steps(steps);
  if (options.max_run) {
    complain("timeline if COMMAND exceeds --max-run, counted from its start:");
    tell_steps({{*options.max_run, signal},
                {*options.max_run + (ladder.kill_at - ladder.signal_at), kill}});
  }
  for (const std::string& limit : limits_of_stopping()) {
    complain("note: " + limit);
  }
}

}  // namespace dexlock
