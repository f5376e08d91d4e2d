#include "cli/change_commands.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/progress_line.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/inspection.hpp"
#include "dexlock/maintenance.hpp"

namespace dexlock {
namespace {

constexpr int kRefused = static_cast<int>(ExitStatus::not_held);

std::string sharing_shown(const Sharing& sharing) {
  switch (sharing.mode) {
    case Sharing::Mode::exclusive:
      return "";
    case Sharing::Mode::shared:
      return ", shared";
    case Sharing::Mode::permits:
      return fmt::format(", {} of {} permits", sharing.permits, sharing.of);
  }
  return "";
}

std::string holder_shown(const LockHolder& holder) {
  std::string text =
      fmt::format("{}, token {}{}", holder.who, holder.token, sharing_shown(holder.sharing));
  if (holder.unchanged) {
    text += ", no sign of life seen from here for " +
            duration_text(std::max(*holder.unchanged, std::chrono::milliseconds(0)));
  }
  return text;
}

std::string holders_shown(const std::vector<LockHolder>& holders) {
  std::string text;
  for (const LockHolder& holder : holders) {
    text += (text.empty() ? "held by " : "; and by ") + holder_shown(holder);
  }
  return text.empty() ? "nobody holds it" : text;
}

int refused(const std::string& why) {
  complain(why);
  return kRefused;
}

// The options of all these commands.
struct Telling {
  bool verbose = false;
  bool json = false;

  CLI::Option* add_to(CLI::App& app) {
    auto* flag = app.add_flag("--json", json, "print one line of JSON");
    app.add_flag("-v,--verbose", verbose, "print what happens");
    return flag;
  }
};

// What became of a change. `not_done` goes before the reason; `done` before the holders, which only
// --verbose shows.
int told(const std::string& name, const Result<ChangeOutcome>& outcome, const Remarks& remarks,
         const std::string& not_done, const std::string& done, const Telling& telling) {
  complain_of(remarks, telling.verbose);
  const auto json = telling.json ? json_of(name, outcome) : std::nullopt;
  const int said = json ? print(*json + '\n') : 0;
  const int status = !outcome         ? failed_by(outcome.error())
                     : !outcome->done ? refused(not_done + outcome->reason)
                                      : static_cast<int>(ExitStatus::ok);
  if (outcome && outcome->done && telling.verbose && !done.empty()) {
    complain(done + holders_shown(outcome->holders));
  }
  return said != 0 ? said : status;
}

std::optional<std::uint64_t> token_of(const std::string& text) {
  std::uint64_t token = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), token);
  const bool whole = error == std::errc() && end == text.data() + text.size();
  const bool fits = token > 0 && token < (std::uint64_t{1} << 63U) && text.front() != '0';
  return whole && fits ? std::optional(token) : std::nullopt;
}

// Without the token nothing is broken: whoever gives it has seen whom it belongs to.
int show_whom_to_break(const std::string& name, bool verbose) {
  Remarks remarks;
  const auto holders = lock_holders(name, remarks);
  complain_of(remarks, verbose);
  if (!holders) {
    return failed_by(holders.error());
  }
  if (holders->empty()) {
    return refused("nobody holds " + name);
  }
  for (const LockHolder& holder : *holders) {
    complain(fmt::format("{} is held by {}", name, holder_shown(holder)));
    complain(fmt::format("to take it away: dex-lock break {} --token {}", name, holder.token));
  }
  return static_cast<int>(ExitStatus::usage);
}

}  // namespace

int break_command(std::span<const std::string> words) {
  CLI::App app(
      "Takes a lock away from its holder at once. The holder's command may still run until its "
      "next renewal. Without --token it only shows the holder.",
      "dex-lock break");
  app.group("Change a lock by hand");
  app.footer(R"(examples:
  # who has it, and with which token?
  dex-lock break backup
  # take it from that holder
  dex-lock break backup --token 17
)");
  std::string name;
  std::string token_text;
  Telling telling;
  app.add_option("NAME", name, "the lock")->required();
  auto* token_option =
      app.add_option("--token", token_text, "fencing token of the holder, as break shows it")
          ->type_name("TOKEN");
  telling.add_to(app)->needs(token_option);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (token_option->count() == 0) {
    return show_whom_to_break(name, telling.verbose);
  }
  const auto token = token_of(token_text);
  if (!token) {
    return usage_error("--token: a fencing token is a whole number from 1 to 9223372036854775807");
  }
  Remarks remarks;
  const auto outcome = break_lock(name, *token, remarks);
  const int status = told(name, outcome, remarks, "not broken: ", "", telling);
  if (!outcome || !outcome->done) {
    return status;
  }
  complain(fmt::format("broken: token {} holds {} no more; now {}", *token, name,
                       holders_shown(outcome->holders)));
  complain("the old holder's command may still run until its next renewal; its token is stale");
  return status;
}

namespace {

// Tells what is waited for, if it is not the same as before.
std::function<void(const std::string&)> said_once(bool verbose) {
  return [verbose, last = std::string()](const std::string& why) mutable {
    if (verbose && why != std::exchange(last, why)) {
      complain("waiting: " + why);
    }
  };
}

// `NAME [--note] [--wait]`, and what is said once the lock is closed.
struct Freezing {
  HoldOptions options;
  std::string wait;
  Telling telling;
  CLI::Option* note_option = nullptr;
  CLI::Option* wait_option = nullptr;

  void add_to(CLI::App& app) {
    app.add_option("NAME", options.name, "the lock")->required();
    note_option = app.add_option("--note", options.note, "the reason; waiting clients show it")
                      ->type_name("TEXT");
    wait_option = app.add_option("--wait", wait, "wait up to this long until the lock is free")
                      ->type_name("SECONDS");
    telling.add_to(app);
  }

  // `silent`: about a free lock there is nothing to say. `state`: what the lock is now.
  int freeze(std::string_view state, bool silent) {
    if (wait_option->count() > 0 &&
        !read_duration(wait, kStopLimits, "--wait", options.wait.emplace())) {
      return static_cast<int>(ExitStatus::usage);
    }
    options.on_wait = said_once(telling.verbose);
    Remarks remarks;
    const auto outcome = hold_lock(options, remarks);
    const int status = told(options.name, outcome, remarks, "", "", telling);
    if (outcome && outcome->done && (!silent || telling.verbose || !outcome->holders.empty())) {
      complain(
          fmt::format("{0} is {1}; {2}; it is closed for everybody until dex-lock unfreeze {0}",
                      options.name, state, holders_shown(outcome->holders)));
    }
    return status;
  }
};

int unfreeze(const std::string& name, bool by_force, const char* not_done, const Telling& telling) {
  Remarks remarks;
  const auto outcome = lift_hold(name, remarks, by_force);
  return told(name, outcome, remarks, not_done, name + " is open; ", telling);
}

// As a mistyped name is. Only all servers together can tell: a dark one may have what a `freeze`
// without an answer has left.
bool is_open_everywhere(const std::string& name) {
  const auto inspector = Inspector::open({.majority_is_enough = true});
  const auto seen = inspector ? (*inspector)->lock(name) : std::unexpected(inspector.error());
  return seen && std::ranges::all_of(seen->on_server, [](const LockOnServer& server) {
           return server.lock && server.lock->closed.empty();
         });
}

constexpr const char* kForce = "even if the lock is moving here and may be held on its old servers";

}  // namespace

int freeze_command(std::span<const std::string> words) {
  CLI::App app(
      "Freezes a lock for maintenance: nobody new gets it, on any host, until it is unfrozen. The "
      "present holder keeps it.",
      "dex-lock freeze");
  app.group("Change a lock by hand");
  app.footer(R"(examples:
  # close the lock, and wait up to an hour until its holder is done
  dex-lock freeze backup --note "new disks" --wait 1h
)");
  Freezing freezing;
  freezing.add_to(app);
  const auto status = parse_words(app, words);
  return status ? *status : freezing.freeze("frozen", false);
}

int unfreeze_command(std::span<const std::string> words) {
  CLI::App app("Opens a frozen lock again. The first waiter gets it at once.", "dex-lock unfreeze");
  app.group("Change a lock by hand");
  app.footer(R"(examples:
  # maintenance is over
  dex-lock unfreeze backup
)");
  std::string name;
  bool by_force = false;
  Telling telling;
  app.add_option("NAME", name, "the lock")->required();
  app.add_flag("--force", by_force, kForce);
  telling.add_to(app);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (is_open_everywhere(name)) {
    complain(name + " was not frozen");
    return static_cast<int>(ExitStatus::ok);
  }
  return unfreeze(name, by_force, "not unfrozen: ", telling);
}

int hold_command(std::span<const std::string> words) {
  CLI::App app("The old name of dex-lock freeze, and with --lift of dex-lock unfreeze.",
               "dex-lock hold");
  Freezing freezing;
  bool lift = false;
  bool by_force = false;
  freezing.add_to(app);
  auto* lift_option = app.add_flag("--lift", lift, "open the lock again")
                          ->excludes(freezing.note_option)
                          ->excludes(freezing.wait_option);
  app.add_flag("--force", by_force, kForce)->needs(lift_option);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  // Scripts may expect silence; a person may believe to have the lock now.
  return lift ? unfreeze(freezing.options.name, by_force, "not lifted: ", freezing.telling)
              : freezing.freeze("on hold", ::isatty(STDERR_FILENO) == 0);
}

int handover_command(std::span<const std::string> words) {
  CLI::App app(
      "Hands a lock that this program holds to a waiter. If nobody waits, the program keeps it.",
      "dex-lock handover");
  app.group("Change a lock by hand");
  app.footer(R"(examples:
  # in the script that holds the lock: hand it to the next in line
  dex-lock handover backup
  # hand it to the waiter on host2
  dex-lock handover backup --to host2
)");
  OneShotOptions options;
  std::string to;
  Telling telling;
  app.add_option("NAME", options.name, "the lock")->required();
  const auto* to_option =
      app.add_option("--to", to, "the waiter, by any part of its shown name; default: the next")
          ->type_name("WHO");
  const auto* owner = add_owner_option(app);
  telling.add_to(app);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  options.owner = owner_in(*owner);
  Remarks remarks;
  const auto outcome =
      hand_over_lock(options, to_option->count() > 0 ? std::optional(to) : std::nullopt, remarks);
  return told(options.name, outcome, remarks, "not handed over: ", "handed over; now ", telling);
}

namespace {

int migrate_each(const std::vector<std::string>& names, MigrationOptions& options,
                 const Telling& telling) {
  int worst = static_cast<int>(ExitStatus::ok);
  ProgressLine progress;
  options.on_progress = [&progress](std::size_t done, std::size_t total) {
    progress.show("moving", done, total);
  };
  Remarks remarks;
  migrate_locks(
      options, names, remarks, [&](const std::string& name, const Result<ChangeOutcome>& outcome) {
        if (!outcome || !outcome->done || telling.verbose || telling.json) {
          progress.clear();
        }
        worst = std::max(worst, told(name, outcome, std::exchange(remarks, {}),
                                     name + " is not moved: ", name + " has moved; ", telling));
      });
  return worst;
}

// What `migrate` was asked for.
struct Moving {
  MigrationOptions options;
  std::vector<std::string> names;
  std::string from;
  std::string wait;
  const CLI::Option* from_option = nullptr;
  const CLI::Option* wait_option = nullptr;
  bool all = false;
  bool give_up = false;
  Telling telling;

  void add_to(CLI::App& app) {
    auto* names_option = app.add_option("NAME", names, "the locks to move");
    auto* all_flag = app.add_flag("--all", all,
                                  "all locks; the old lock servers refuse unused names from now on")
                         ->excludes(names_option);
    app.add_flag("--give-up", give_up,
                 "undo --all: the old lock servers accept unused names again. Only while no client "
                 "has the new configuration")
        ->excludes(names_option)
        ->excludes(all_flag);
    from_option = app.add_option("--from", from,
                                 "configuration of the old lock servers; default: the one in use")
                      ->type_name("DIR");
    app.add_option("--to", options.to, "configuration of the new lock servers")->type_name("DIR");
    wait_option = app.add_option("--wait", wait, "wait up to this long until a lock is free")
                      ->type_name("SECONDS");
    telling.add_to(app);
  }

  int run() {
    if (wait_option->count() > 0 && !read_duration(wait, kStopLimits, "--wait", options.wait)) {
      return static_cast<int>(ExitStatus::usage);
    }
    if (from_option->count() > 0) {
      options.from = from;
    }
    if (give_up) {
      return ended(give_up_migration(options.from));
    }
    if (options.to.empty() || (names.empty() && !all)) {
      return usage_error(options.to.empty()
                             ? "name the configuration of the new lock servers: --to DIR"
                             : "name the locks to move, or --all");
    }
    options.on_wait = said_once(telling.verbose);
    if (all) {
      Remarks remarks;
      ProgressLine progress;
      options.on_progress = [&progress](std::size_t done, std::size_t total) {
        progress.show("preparing the new servers", done, total);
      };
      auto begun = begin_migration(options, remarks);
      progress.clear();
      complain_of(remarks, telling.verbose);
      if (!begun) {
        return failed_by(begun.error());
      }
      names = std::move(*begun);
      complain(
          fmt::format("{} locks to move; the old lock servers refuse all others now, so give "
                      "the clients the new configuration",
                      names.size()));
    }
    const int status = migrate_each(names, options, telling);
    if (!all && status == static_cast<int>(ExitStatus::ok)) {
      complain("the old lock servers still grant locks that were never used; --all prevents that");
    }
    return status;
  }
};

}  // namespace

int migrate_command(std::span<const std::string> words) {
  CLI::App app(
      "Moves locks to other lock servers. Nobody gets a lock while it moves. Its tokens go on "
      "counting, and the old servers tell clients where it is. After a crash or a refusal, run the "
      "same command again.",
      "dex-lock migrate");
  app.group("Change a lock by hand");
  app.footer(R"(examples:
  # all locks; wait up to an hour until each is free. Give the clients the new
  # configuration when the command says so
  dex-lock migrate --all --to /etc/dex-lock.new --wait 1h
  # one lock, if it is free now
  dex-lock migrate --from /etc/dex-lock.old --to /etc/dex-lock backup
)");
  Moving moving;
  moving.add_to(app);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  return moving.run();
}

}  // namespace dexlock
