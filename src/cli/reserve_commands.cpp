#include "cli/reserve_commands.hpp"

#include <sys/wait.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include "base/message_lines.hpp"
#include "cli/args/parse.hpp"
#include "cli/args/sharing_options.hpp"
#include "cli/run/awaited_result.hpp"
#include "cli/run/die_of.hpp"
#include "cli/run/outer_runs.hpp"
#include "cli/run/wait_display.hpp"
#include "cli/run/withdrawal.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/reservation_json.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/async_calls.hpp"
#include "client/api/command_support.hpp"
#include "client/api/reservation_survey.hpp"
#include "client/ops/failover_limits.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/one_shot.hpp"
#include "dexlock/reservation.hpp"

namespace dexlock {
namespace {

constexpr const char* kReserveNotes = R"notes(examples:
  # keep staging for all jobs of a pipeline
  dex-lock reserve staging --as "pipeline-$ID" --for 2h --note "release 4.2"
  dex-lock run --as "pipeline-$ID" staging -- ./deploy.sh
  dex-lock unreserve staging --as "pipeline-$ID"
  # take one of two slots before a reboot
  dex-lock reserve reboot --of 2 --as "$(hostname)"
  # reserve whichever environment is free first
  name=$(dex-lock reserve --any test1 test2 test3 --as "pipeline-$ID")
)notes";

struct ReserveArguments {
  ReserveOptions options;
  ReserveRules rules;
  std::vector<std::string> names;
  bool any = false;
  bool quiet = false;
  bool verbose = false;
  bool json = false;
  int busy_status = static_cast<int>(ExitStatus::not_acquired);
};

int missing_key(const std::string& command, const std::string& alternative = "") {
  return usage_error(command + ": a key is required; pass --as KEY or set DEXLOCK_AS" +
                     alternative);
}

// Returns false after printing an error.
bool read_reserve_times(const CLI::Option& length, const CLI::Option& wait,
                        ReserveOptions& options) {
  if (length.count() > 0) {
    const auto read = parse_idle_time(length.as<std::string>(), std::chrono::seconds(1), "--for");
    if (!read) {
      complain(read.error().text);
      return false;
    }
    options.duration = *read;
  }
  return wait.count() == 0 ||
         read_duration(wait.as<std::string>(), kStopLimits, "--wait", options.wait.emplace());
}

void add_reserve_rules(CLI::App& app, ReserveRules& rules) {
  app.add_flag(
         "--renewed", rules.renewed,
         "you will repeat this command within --for, so no wall clock may end the reservation")
      ->needs("--for");
  app.add_option("--unless-stamped", rules.rival_stamp,
                 "fail if the last word of the stored note starts with this, and is not yours")
      ->type_name("PREFIX")
      ->needs("--note")
      ->excludes("--any", "--renewed");
}

// Returns an exit status, or nothing if the command can continue.
std::optional<int> read_reserve_arguments(std::span<const std::string> words,
                                          ReserveArguments& arguments) {
  CLI::App app(
      "Waits for the lock NAME, and reserves it for a key. Until the reservation ends, only "
      "clients with that key can acquire the lock. Reserving again with the same key extends the "
      "reservation.",
      "dex-lock reserve");
  app.group("Hold a lock")->footer(kReserveNotes);
  ReserveOptions& options = arguments.options;
  app.add_option("NAME", arguments.names, "name of the lock, or several with --any")->required();
  const auto* key = add_key_option(app, "the key, such as the ID of a pipeline");
  const auto* length =
      app.add_option("--for", "end the reservation after this long, such as 2h (default: no end)")
          ->type_name("DURATION");
  app.add_option("--note", options.note, "the reason, which waiting clients see")
      ->type_name("TEXT");
  app.add_flag("--any", arguments.any,
               "reserve the first free lock of those named, and print its name");
  auto* wait = app.add_option("--wait", "wait at most this long for the lock; default: no limit")
                   ->type_name("SECONDS");
  app.add_flag("--try", options.try_once, "exit instead of waiting if the lock is held or reserved")
      ->excludes(wait);
  add_reserve_rules(app, arguments.rules);
  app.add_option("-E,--conflict-exit-code", arguments.busy_status,
                 "exit status if the lock is busy")
      ->check(CLI::Range(0, 255))
      ->capture_default_str();
  SharingOptions sharing;
  sharing.add_to(app);
  app.add_flag("--json", arguments.json, "print the reservation as JSON");
  auto* quiet = app.add_flag("-q,--quiet", arguments.quiet, "report only errors and outages");
  app.add_flag("-v,--verbose", arguments.verbose, "print progress messages")->excludes(quiet);
  if (const auto status = parse_words(app, words)) {
    return status;
  }
  if (const auto advice = unquoted_duration(app, words)) {
    return usage_error(*advice + "; if a lock has such a name, put -- before the names");
  }
  if (arguments.names.size() > 1 && !arguments.any) {
    return usage_error("reserve: give one lock name, or add --any to reserve one of several");
  }
  options.key = reservation_key_in(key);
  if (options.key.empty()) {
    return missing_key("reserve");
  }
  const auto shares = sharing.read();
  if (!shares || !read_reserve_times(*length, *wait, options)) {
    return static_cast<int>(ExitStatus::usage);
  }
  if (arguments.rules.renewed && options.duration > kRenewedLengthMax) {
    return usage_error("reserve: --renewed allows at most --for 1d; use a shorter time");
  }
  options.sharing = *shares;
  options.name = arguments.names.front();
  options.any.assign(arguments.names.begin() + 1, arguments.names.end());
  return std::nullopt;
}

struct ReserveResult {
  Result<LockReservation> reservation;
  std::optional<int> signal;  // It has ended the wait.
};

ReserveResult wait_for_reservation(const ReserveArguments& arguments) {
  using Style = WaitDisplay::Style;
  const CaughtSignals signals;
  WaitDisplay display(
      arguments.any ? "any of the listed locks" : arguments.options.name,
      arguments.quiet ? Style::quiet : (arguments.verbose ? Style::verbose : Style::normal));
  std::stop_source stop;
  bool is_deadlock = false;  // This is read only after the result has arrived.
  const bool is_nested = std::ranges::all_of(arguments.names, is_held_by_outer_run);
  ignore_limits_after_failover();
  ReserveOptions options = arguments.options;
  options.on_wait = [&, show = display.listener()](const Waiting& waiting) {
    if (is_nested && waits_for_outer_run(waiting, arguments.options.sharing)) {
      is_deadlock = true;
      stop.request_stop();
    } else {
      show(waiting);
    }
  };
  AwaitedResult<LockReservation> result;
  async_reserve(
      std::move(options), [](const std::function<void()>& call) { call(); },
      [&result](Result<LockReservation> made) { result.set(std::move(made)); }, stop.get_token(),
      arguments.rules);
  const auto signal = display.wait_for(result.fd(), signals, stop);
  auto reservation = result.take();
  wait_for_withdrawal(signals, arguments.quiet);
  if (is_deadlock && !reservation) {
    reservation = fail(Errc::bad_argument,
                       "the lock is held by the enclosing dex-lock run, so waiting for it would "
                       "deadlock; reserve it first, and then use run --as");
  }
  return {std::move(reservation), signal};
}

void warn_of_waiting_reserves(const KeyOnLock& lock, const std::string& key) {
  for (const std::string& who : lock.waiting) {
    complain("warning: a client is still waiting to reserve " + lock.name + " as " + key + ": " +
             shown_text(who) + " | stop that process, and then repeat this command");
  }
}

void explain_missing_reservation(const std::string& name, const std::string& key) {
  const KeyOnLock lock = survey_key_on(name, key);
  if (!lock.others.empty()) {
    std::string text = name + " is " + unbroken(reservation_text(lock.others.front()));
    for (std::size_t at = 1; at < lock.others.size(); ++at) {
      text += (at == 1 ? " | it is also reserved as " : ", ") + shown_text(lock.others[at].key);
    }
    complain(text);
  }
  complain(name + " was not reserved as " + key + "; nothing was changed");
  warn_of_waiting_reserves(lock, key);
}

int unreserve_one(const std::string& name, const std::string& key, bool quiet) {
  const auto ended = unreserve_lock(name, key);
  if (ended && !quiet) {
    *ended ? complain(name + " is no longer reserved as " + key)
           : explain_missing_reservation(name, key);
  }
  return ended ? static_cast<int>(ExitStatus::ok) : failed_or_unavailable(ended.error());
}

int unreserve_everywhere(const std::string& key, bool quiet) {
  const auto survey = survey_key(key);
  if (!survey) {
    return failed_or_unavailable(survey.error());
  }
  int worst = survey->incomplete ? failed_or_unavailable(*survey->incomplete) : 0;
  bool has_reported = false;
  for (const KeyOnLock& lock : survey->locks) {
    const auto ended = lock.may_be_reserved ? unreserve_lock(lock.name, key) : Result<bool>(false);
    if (!ended) {
      const int status = failed_or_unavailable(ended.error());
      if (status == static_cast<int>(ExitStatus::unavailable)) {
        return status;
      }
      worst = std::max(worst, status);
    } else if (!quiet && *ended) {
      complain(lock.name + " is no longer reserved as " + key);
      has_reported = true;
    } else if (!quiet) {
      warn_of_waiting_reserves(lock, key);
    }
  }
  if (!quiet && !has_reported && worst == 0) {
    complain("no lock was reserved as " + key);
  }
  return worst;
}

int unreserve_by_force(const std::string& name, bool quiet) {
  const auto ended = unreserve_all(name);
  if (!ended) {
    return failed_or_unavailable(ended.error());
  }
  if (!quiet) {
    for (const LockReservation& one : *ended) {
      complain(name + " is no longer " + unbroken(reservation_text(one)));
    }
    if (ended->empty()) {
      complain(name + " was not reserved; nothing was changed");
    }
  }
  return static_cast<int>(ExitStatus::ok);
}

}  // namespace

int reserve_command(std::span<const std::string> words) {
  constexpr std::chrono::seconds kCloseLimit{5};
  ReserveArguments arguments;
  if (const auto status = read_reserve_arguments(words, arguments)) {
    return *status;
  }
  if (const auto change = change_of_locks()) {
    complain(*change);
  }
  const auto [reservation, signal] = wait_for_reservation(arguments);
  static_cast<void>(Lease::wait_for_background(kCloseLimit));
  if (reservation) {
    if (!arguments.quiet && !arguments.json) {
      complain(reservation->name + " is " + unbroken(reservation_text(*reservation)));
    }
    return arguments.json ? print(reserved_lock_json(*reservation) + '\n')
                          : print(arguments.any ? reservation->name + '\n' : "");
  }
  if (signal) {
    if (may_have_reserved(reservation.error())) {
      complain(reservation.error().text);
    }
    return end_like(W_EXITCODE(0, *signal));
  }
  if (reservation.error().code != Errc::held_by_other) {
    return failed_or_unavailable(reservation.error());
  }
  if (!arguments.quiet) {
    complain(reservation.error().text);
  }
  return arguments.busy_status;
}

int unreserve_command(std::span<const std::string> words) {
  CLI::App app(
      "Ends the reservation with the given key. If there is none, the command succeeds and changes "
      "nothing. A running job keeps the lock, and a frozen lock stays frozen.",
      "dex-lock unreserve");
  app.group("Hold a lock")->footer(R"(examples:
  # in the last job of a pipeline, whether or not it has reserved the lock
  dex-lock unreserve staging --as "pipeline-$ID"
  # end every reservation of a pipeline
  dex-lock unreserve --all --as "pipeline-$ID"
  # end a forgotten reservation, whatever its key is
  dex-lock unreserve staging --force
)");
  std::vector<std::string> names;
  bool by_force = false;
  bool everywhere = false;
  bool quiet = false;
  app.add_option("NAME", names, "names of the locks, unless you pass --all");
  auto* key_option = add_key_option(app, "the key of the reservation");
  auto* force =
      app.add_flag("--force", by_force, "end all reservations of the lock")->excludes(key_option);
  app.add_flag("--all", everywhere, "end the key's reservations of all locks")->excludes(force);
  app.add_flag("-q,--quiet", quiet, "report only errors");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (everywhere != names.empty()) {
    return usage_error(
        everywhere ? "unreserve: --all covers every lock, so it takes no NAME; remove one of them"
                   : "unreserve: NAME is required; to end all reservations of a key, pass --all");
  }
  const std::string key = reservation_key_in(key_option);
  if (key.empty() && !by_force) {
    return missing_key("unreserve", everywhere ? "" : ", or end all reservations with --force");
  }
  int worst = everywhere ? unreserve_everywhere(key, quiet) : static_cast<int>(ExitStatus::ok);
  for (const std::string& name : names) {
    if (worst == static_cast<int>(ExitStatus::unavailable)) {
      break;  // Every other lock would take just as long to fail.
    }
    worst = std::max(worst,
                     by_force ? unreserve_by_force(name, quiet) : unreserve_one(name, key, quiet));
  }
  if (worst == static_cast<int>(ExitStatus::unavailable)) {
    complain("a reservation may remain; repeat this command when the lock servers are available");
  }
  return worst;
}

}  // namespace dexlock
