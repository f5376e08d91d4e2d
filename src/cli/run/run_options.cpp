#include "cli/run/run_options.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>

#include "cli/args/parse.hpp"
#include "cli/args/sharing_options.hpp"
#include "cli/run/flock_options.hpp"
#include "cli/run/run_notes.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/status_of.hpp"
#include "lock/fields.hpp"
#include "system/duration_text.hpp"
#include "system/signal_names.hpp"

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

void tell_steps(const std::multimap<nanoseconds, std::string>& steps) {
  for (const auto& [at, what] : steps) {
    complain("  " + duration_text(std::chrono::duration_cast<milliseconds>(at)) + ": " + what);
  }
}

}  // namespace

std::optional<int> read_run_options(std::span<const std::string> words, RunOptions& options) {
  // `NAME -- COMMAND` leaves all as it is, and needs no table of what there might be.
  if (words.size() > 2 && words[1] == "--" && !words[0].empty() && !words[0].starts_with('-')) {
    options.lease.name = words[0];
    options.command = words.subspan(2);
    options.lease.command = options.command.front();
    return std::nullopt;
  }
  CLI::App app(
      "Runs COMMAND while holding the lock NAME. If the lock is lost, COMMAND is stopped before "
      "another host may take it.",
      "dex-lock run");
  app.group("Hold a lock")->footer(std::string(kRunNotes));
  std::string timeout = "30";
  std::string stop_timeout = "0";
  std::string wait;
  std::string signal = "TERM";
  app.add_option("--timeout", timeout,
                 "lose the lock after this time without contact to a majority")
      ->type_name("SECONDS")
      ->capture_default_str();
  app.add_option("--stop-timeout", stop_timeout,
                 "extra seconds before others may take a lost lock: time to stop COMMAND")
      ->type_name("SECONDS")
      ->capture_default_str();
  auto* wait_option =
      app.add_option("--wait", wait, "wait at most this long for the lock; default: for ever")
          ->type_name("SECONDS");
  auto* try_flag =
      app.add_flag("--try", options.lease.try_once, "do not wait if somebody holds the lock");
  try_flag->excludes(wait_option);
  auto* also_option =
      app.add_option("--also", options.also, "one more lock to hold, all or none; may be repeated")
          ->type_name("NAME")
          ->allow_extra_args(false);
  auto* any_option =
      app.add_option(
             "--any", options.any,
             "hold whichever of NAME and these locks is free first; needs -- before COMMAND")
          ->type_name("NAME")
          ->excludes(also_option);
  auto* once_option =
      app.add_option(
             "--once", options.job.once,
             "do the job KEY once on all hosts together; who comes later ends with status 0")
          ->type_name("KEY");
  app.add_option("--done-exit-code", options.done_already,
                 "exit status if --once finds the job done")
      ->check(CLI::Range(0, 255))
      ->capture_default_str()
      ->needs(once_option);
  auto* replace_flag =
      app.add_flag(
             "--replace", options.job.replace,
             "stop whoever holds the lock with --replace or --replaceable, and take its place")
          ->excludes(once_option)
          ->excludes(try_flag);
  std::string order;
  app.add_option(
         "--order", order,
         "with --replace: the highest N wins, such as a build number; default: the run that "
         "started last")
      ->type_name("N")
      ->needs(replace_flag);
  auto* replaceable_flag =
      app.add_flag("--replaceable", options.job.replaceable,
                   "stop COMMAND, with status 120, when a run with --replace comes");
  std::optional<std::size_t> waiting_max;
  auto* waiting_option = app.add_option("--waiting-max", waiting_max,
                                        "wait only while fewer than N wait; else status 119")
                             ->type_name("N")
                             ->check(CLI::Range(0, 1'000'000))
                             ->excludes(replace_flag);
  app.add_flag("--fifo", options.lease.fifo,
               "strict first-come-first-served order; costs one more round trip");
  app.add_option("--signal", signal, "signal that stops COMMAND, before KILL")
      ->type_name("SIGNAL")
      ->capture_default_str();
  std::string signals_to = "all";
  app.add_option(
         "--signals-to", signals_to,
         "who gets the signals that are sent to `run`, and the first signal of --replace and "
         "--max-run: all that COMMAND started, or COMMAND alone")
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
  app.add_option("--max-run", max_run, "stop COMMAND after this time, with status 123")
      ->type_name("SECONDS");
  std::string min_hold;
  app.add_option("--min-hold", min_hold,
                 "keep the lock for at least this long, even after COMMAND has ended")
      ->type_name("SECONDS")
      ->excludes(once_option)
      ->excludes(replace_flag)
      ->excludes(replaceable_flag);
  RunHooks& hooks = options.hooks;
  app.add_option("--before", hooks.before,
                 "shell command to run first; if it fails, the lock is not requested")
      ->type_name("COMMAND");
  app.add_option("--on-acquire", hooks.on_acquire,
                 "shell command to run under the lock; if it fails, COMMAND is not started")
      ->type_name("COMMAND");
  app.add_option("--fence-previous", hooks.fence_previous,
                 "shell command that stops a previous holder which did not release the lock; if it "
                 "fails, COMMAND is not started")
      ->type_name("COMMAND");
  app.add_option("--on-degraded", hooks.on_degraded,
                 "shell command to run when renewals begin to fail")
      ->type_name("COMMAND");
  app.add_option("--on-lost", hooks.on_lost,
                 "shell command to run after a lost lock, when COMMAND is stopped")
      ->type_name("COMMAND");
  auto* wanted_option =
      app.add_option(
             "--on-wanted", hooks.on_wanted,
             "shell command to run beside COMMAND when somebody asks for the lock with dex-lock "
             "ask")
          ->type_name("COMMAND");
  for (CLI::Option* one :
       {once_option, replace_flag, replaceable_flag, waiting_option, wanted_option}) {
    one->excludes(also_option)->excludes(any_option);
  }
  std::string hook_limit = "60";
  app.add_option("--hook-timeout", hook_limit, "kill each of these shell commands after this time")
      ->type_name("SECONDS")
      ->capture_default_str();
  app.add_option("--watchdog", options.watchdog,
                 "device, such as /dev/watchdog, that resets this machine if COMMAND cannot be "
                 "stopped in time")
      ->type_name("FILE");
  app.add_flag("!--no-cgroup", options.cgroup, "do not run COMMAND in a control group of its own");
  app.add_flag("--explain", options.explain, "print the timetable of a lost lock, then run");
  app.add_flag("-v,--verbose", options.verbose, "print what happens");
  app.add_option("NAME", options.lease.name, "lock to hold")->required();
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
    return usage_error("run: with --any, -- must stand before COMMAND; see dex-lock run --help");
  }
  if (options.command.empty()) {
    return usage_error("run: COMMAND is required; see dex-lock run --help");
  }
  if (with_plain_dashes(options.command.front()) == "--") {
    return usage_error("run: --" + std::string(kLongDash));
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
  options.lease.sharing = *shares;
  milliseconds wait_limit{};
  const auto number = signal_number(signal);
  if (!number) {
    complain("--signal: no signal \"" + signal + "\"");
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
  const std::string signal = signal_name(options.signal) + " to COMMAND and all that it started";
  const std::string kill = "KILL to what is left of them";
  std::multimap<nanoseconds, std::string> steps{{ladder.signal_at, signal},
                                                {ladder.kill_at, kill},
                                                {options.lease.timeout, "the lock is lost"}};
  if (!options.hooks.on_degraded.empty()) {
    steps.emplace(ladder.degraded_at, "--on-degraded runs");
  }
  if (!options.watchdog.empty()) {
    steps.emplace(ladder.gone_by, "the watchdog resets this machine if anything is left");
  }
  steps.emplace(ladder.gone_by, "others may have the lock");
  complain("if renewals fail, after the last one that succeeded (one is sent every " +
           duration_text(options.lease.timeout / 5) + "):");
  tell_steps(steps);
  if (options.max_run) {
    complain("if COMMAND runs too long, after its start:");
    tell_steps({{*options.max_run, signal},
                {*options.max_run + (ladder.kill_at - ladder.signal_at), kill}});
  }
}

}  // namespace dexlock
