#include "cli/one_shot_commands.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <vector>

#include "cli/args/keeper_use.hpp"
#include "cli/args/parse.hpp"
#include "cli/args/sharing_options.hpp"
#include "cli/deferred_signal.hpp"
#include "cli/run/die_of.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/exit_now.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/command_support.hpp"
#include "client/api/interruptible_get_lock.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/one_shot.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

// What the documented commands take: NAME, TIMEOUT, TIMEOUT2, STEP, as far as each has them.
struct Arguments {
  OneShotOptions options;
  bool verbose = false;
  bool print_token = false;
  bool print_wanted = false;
  SharingOptions sharing;
};

enum class Takes { name, timeouts, step };

void warn_of_long_step(const OneShotOptions& options) {
  if (options.step >= options.timeout) {
    complain("the lock will expire before your next call because STEP is " +
             duration_text(options.step) + " and TIMEOUT is " + duration_text(options.timeout) +
             "; make TIMEOUT at least four times as long as STEP");
  }
}

// A status to end with, or nothing: go on.
std::optional<int> read_lock_arguments(CLI::App& app, Takes takes,
                                       std::span<const std::string> words, Arguments& arguments) {
  std::string name = "default";
  std::string timeout = "30";
  std::string timeout2 = "0";
  std::string step = "1";
  app.add_option("NAME", name, "name of the lock")->capture_default_str();
  if (takes != Takes::name) {
    app.add_option("TIMEOUT", timeout, "seconds until the lock is lost if it is not renewed")
        ->capture_default_str();
    app.add_option(
           "TIMEOUT2", timeout2,
           "stop timeout: extra seconds to stop work before another client can take a lost lock")
        ->capture_default_str();
  }
  const CLI::Option* key = nullptr;
  if (takes == Takes::step) {
    key = add_key_option(app, "use the reservation with this key");
    app.add_option("STEP", step, "seconds until your next call")->capture_default_str();
    arguments.sharing.add_to(app);
    app.add_flag("--print-token", arguments.print_token,
                 "print the fencing token if the lock is held");
    app.add_flag("--print-wanted", arguments.print_wanted,
                 "print any request for the lock made with dex-lock ask");
  }
  const auto* owner = add_owner_option(app);
  app.add_flag("-v,--verbose", arguments.verbose, "print progress details");
  if (const auto status = parse_words(app, words)) {
    return status;
  }
  arguments.options.owner = owner_in(*owner);
  arguments.options.reservation_key = reservation_key_in(key);
  const char* verbose = std::getenv("verbose");
  arguments.verbose = arguments.verbose || (verbose != nullptr && *verbose != '\0');
  arguments.options.name = name;
  const bool fine =
      read_duration(timeout, kLeaseLimits, "TIMEOUT", arguments.options.timeout) &&
      read_duration(timeout2, kStopLimits, "TIMEOUT2", arguments.options.stop_timeout) &&
      read_duration(step, kStepLimits, "STEP", arguments.options.step);
  const auto sharing = arguments.sharing.read();
  arguments.options.sharing = sharing.value_or(Sharing{});
  if (!fine || !sharing) {
    return static_cast<int>(ExitStatus::usage);
  }
  if (takes == Takes::step && app.count("STEP") > 0) {
    warn_of_long_step(arguments.options);
  }
  arguments.options.keeper = keeper_use();
  return std::nullopt;
}

// For those of whose result there is nothing to say.
int carry_out(CLI::App& app, std::span<const std::string> words, Arguments& arguments,
              Result<void> (*call)(const OneShotOptions& options, Remarks& remarks)) {
  if (const auto status = read_lock_arguments(app, Takes::timeouts, words, arguments)) {
    return *status;
  }
  Remarks remarks;
  const auto result = call(arguments.options, remarks);
  complain_of(remarks, arguments.verbose, result ? "" : result.error().text);
  return ended(result);
}

int print_hold(const Arguments& arguments, const GetOutcome& outcome) {
  if (arguments.print_token) {
    if (print(std::to_string(static_cast<unsigned long long>(outcome.token)) + '\n') != 0) {
      complain("cannot write the token to stdout");
      return static_cast<int>(ExitStatus::damaged);
    }
  }
  if (arguments.print_wanted && !outcome.reason.empty()) {
    if (const int said = print(shown_text(outcome.reason) + '\n'); said != 0) {
      return said;
    }
  }
  if (arguments.verbose) {
    complain("held with token " + std::to_string(outcome.token) + ", " +
             duration_text(outcome.left) + " left");
  }
  return static_cast<int>(ExitStatus::ok);
}

}  // namespace

int init_lock_command(std::span<const std::string> words) {
  CLI::App app(
      "Checks the configuration and the lock servers, and resets the calling program's local lock "
      "state.",
      "init-lock");
  app.group("Hold a lock in a script");
  app.footer(R"(examples:
  # run once after the list of servers has changed
  init-lock --verbose
  # run at the start of a script, with the same timeouts as get-lock
  init-lock backup 30 5
)");
  Arguments arguments;
  app.add_flag("--new-group", arguments.options.new_group,
               "register the servers as a new group after they have been reinstalled");
  return carry_out(app, words, arguments, init_lock);
}

int get_lock_command(std::span<const std::string> words) {
  CLI::App app(
      "Tries once to acquire the lock, or renews it if the calling program already holds it. Exits "
      "with 0 if the program now holds the lock.",
      "get-lock");
  app.group("Hold a lock in a script");
  app.footer(R"(examples:
  # hold a lock during a long loop
  while get-lock backup 30 5 1; do a_small_step; sleep 1; done
  # pass the token to a resource that rejects stale tokens
  token=$(get-lock --print-token backup) && write_with "$token"
)");
  Arguments arguments;
  if (const auto status = read_lock_arguments(app, Takes::step, words, arguments)) {
    // The arguments could not be read, so any of them may be the lock's name.
    if (*status != 0 && std::getenv("DEXLOCK_OWNER") == nullptr) {
      register_refused_owner(OneShotOptions().name);
      std::ranges::for_each(words, register_refused_owner);
    }
    return *status;
  }
  Remarks remarks;
  auto result = get_lock_unless({defer_ending_signals, [] { return deferred_signal() != 0; }},
                                arguments.options, remarks);
  if (deferred_signal() != 0) {
    return die_of(deferred_signal());
  }
  if (result && !result->outcome.held) {
    remarks.notes.push_back(result->outcome.reason);
  }
  complain_of(remarks, arguments.verbose, result ? "" : result.error().text);
  if (!result) {
    return failed_by(result.error());
  }
  if (!result->outcome.held) {
    return static_cast<int>(ExitStatus::not_held);
  }
  if (const int status = print_hold(arguments, result->outcome); status != 0) {
    return status;
  }
  if (is_still_held(*result, arguments.options)) {
    exit_now_with_success();
  }
  complain(result->outcome.reason);
  return static_cast<int>(ExitStatus::not_held);
}

int release_lock_command(std::span<const std::string> words) {
  CLI::App app(
      "Releases the lock. Exits with 0 if a majority of the servers confirmed the release, or if "
      "the calling program did not hold the lock.",
      "release-lock");
  app.group("Hold a lock in a script");
  app.footer(R"(examples:
  # release the lock in the script that acquired it
  release-lock backup
  # release it from another program; both must pass the same --owner
  release-lock --owner night-shift backup
)");
  Arguments arguments;
  return carry_out(app, words, arguments, [](const OneShotOptions& given, Remarks& remarks) {
    OneShotOptions options = given;
    start_nothing_lasting(options.keeper);
    return release_lock(options, remarks);
  });
}

int show_lock_command(std::span<const std::string> words) {
  CLI::App app("Shows the holder of a lock, its waiters, and its state on each lock server.",
               "show-lock");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # show who holds the lock
  show-lock backup
)");
  Arguments arguments;
  if (const auto status = read_lock_arguments(app, Takes::name, words, arguments)) {
    return *status;
  }
  const auto text = show_lock(arguments.options);
  if (!text) {
    return failed_by(text.error());
  }
  return print(shown_lines(*text));
}

int server_init_command(std::span<const std::string> words) {
  CLI::App app(
      "Checks a lock server's store and cleans up after a crash. Run it at boot, before sshd "
      "starts.",
      "lock-server-init");
  app.group("Run a lock server");
  app.footer(R"(examples:
  # run at boot, before sshd starts
  lock-server-init --verbose /srv/locks
)");
  std::string path;
  bool verbose = false;
  app.add_option("DIRECTORY", path, "the store's directory (default: the configured remote_path)")
      ->type_name("DIRECTORY");
  app.add_flag("-v,--verbose", verbose, "print the result of the check");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  const auto found = check_lock_store(path);
  if (!found) {
    return failed_by(found.error());
  }
  if (verbose) {
    complain(*found);
  }
  return static_cast<int>(ExitStatus::ok);
}

}  // namespace dexlock
