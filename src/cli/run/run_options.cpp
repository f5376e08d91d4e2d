#include "cli/run/run_options.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <utility>

#include "base/fields.hpp"
#include "base/quoted_text.hpp"
#include "cli/args/parse.hpp"
#include "cli/jobs/schedule_warnings.hpp"
#include "cli/run/flock_options.hpp"
#include "cli/run/run_notes.hpp"
#include "cli/run/run_option_table.hpp"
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

// Parses the words with the options that `app` has, and finds NAME and COMMAND among them.
std::optional<int> parse_run_words(CLI::App& app, std::span<const std::string> words,
                                   RunOptions& options) {
  app.add_option("NAME", options.lease.name, "name of the lock to hold")->required();
  // Behind `--` all is the command's. Without it, all behind NAME is.
  const auto dashes = std::ranges::find(words, "--");
  std::vector<std::string> pieces;  // a word like [a,b] is several
  const CLI::Option* command = nullptr;
  if (dashes == words.end()) {
    command = app.add_option("COMMAND", pieces, "command and arguments, after --")->required();
    app.positionals_at_end();
  }
  // Without --, the option may belong to COMMAND, unless it comes first.
  if (const auto error = unquoted_schedule_error(words);
      error && (dashes != words.end() || words.front() == "--schedule")) {
    return usage_error("run: " + *error);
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
  return std::nullopt;
}

std::optional<int> read_job_arguments(const CLI::App& app, const RunArguments& arguments) {
  RunOptions& options = arguments.options;
  if (std::string order = arguments.order; !order.empty()) {
    order.erase(0, std::min(order.find_first_not_of('0'), order.size() - 1));
    options.job.order = parse_number(order, std::numeric_limits<std::uint64_t>::max());
    if (!options.job.order) {
      return usage_error("run: --order must be a whole number from 0 to 18446744073709551615");
    }
  }
  const auto shares = arguments.sharing.read();
  if (!shares) {
    return static_cast<int>(ExitStatus::usage);
  }
  if (const auto conflict = run_sharing_conflict(app, *shares)) {
    return usage_error(*conflict);
  }
  options.lease.sharing = *shares;
  return app.count("--schedule") > 0 ? read_schedule(arguments.schedule, arguments.grace, options)
                                     : std::nullopt;
}

// Returns false after printing an error.
bool read_signal_and_durations(const RunArguments& arguments) {
  RunOptions& options = arguments.options;
  const auto number = signal_number(arguments.signal);
  if (!number) {
    complain("--signal: unknown signal \"" + arguments.signal + "\"");
    return false;
  }
  options.signal = *number;
  milliseconds wait{};
  const bool fine =
      read_duration(arguments.timeout, kLeaseLimits, "--timeout", options.lease.timeout) &&
      read_duration(arguments.stop_timeout, kStopLimits, "--stop-timeout",
                    options.lease.stop_timeout) &&
      (arguments.wait.empty() || read_duration(arguments.wait, kStopLimits, "--wait", wait)) &&
      read_optional(arguments.max_run, "--max-run", options.max_run) &&
      read_optional(arguments.min_hold, "--min-hold", options.min_hold) &&
      read_duration(arguments.hook_timeout, kLeaseLimits, "--hook-timeout", options.hooks.limit);
  if (wait.count() > 0) {
    options.lease.wait = wait;
  } else if (!arguments.wait.empty()) {
    options.lease.try_once = true;  // `--wait 0` makes one attempt, however long that takes.
  }
  return fine;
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
      "another client can acquire the lock. List the lock servers in "
      "/etc/dex-lock/lock_servers or in DEXLOCK_SERVERS, such as `locks@host1 locks@host2 "
      "locks@host3` for SSH servers, or `postgresql://app@db/app`. For a trial, set "
      "DEXLOCK_LOCAL=1.",
      "dex-lock run");
  app.group("Hold a lock")->footer(std::string(kRunNotes));
  RunArguments arguments{.options = options};
  add_run_options(app, arguments);
  if (const auto status = parse_run_words(app, words, options)) {
    return status;
  }
  if (const auto missing = missing_run_option(app)) {
    return usage_error(*missing);
  }
  if (const auto status = read_job_arguments(app, arguments)) {
    return status;
  }
  if (!read_signal_and_durations(arguments)) {
    return static_cast<int>(ExitStatus::usage);
  }
  options.lease.reservation_key = reservation_key_in(app.get_option("--as"));
  // Both options hide a busy lock, so a lock that no wait can get must not count as busy.
  options.lease.strict_busy =
      options.quiet || options.not_acquired != static_cast<int>(ExitStatus::not_acquired);
  options.signals_command_alone = arguments.signals_to == "command";
  options.lease.command = options.command.front();
  options.lease.fences = !options.hooks.fence_previous.empty();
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
