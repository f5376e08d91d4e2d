#include "cli/change_commands.hpp"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

#include "base/message_lines.hpp"
#include "cli/args/parse.hpp"
#include "cli/inspect/look_options.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/last_run_text.hpp"
#include "cli/text/progress_line.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/admin_support.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/inspection.hpp"
#include "dexlock/maintenance.hpp"

namespace dexlock {
namespace {

constexpr int kRefused = static_cast<int>(ExitStatus::not_held);

// `silence` is the age of the holder's last heartbeat, or "-".
std::string holder_shown(const LockHolder& holder, const std::string& silence = "-") {
  std::string text = fmt::format("{}, token {}{}", holder.who, holder.token,
                                 sharing_remark(holder.sharing, ", ", ""));
  if (silence != "-") {
    text += ", last heartbeat " + silence + " ago";
  } else if (holder.unchanged) {
    text += ", no heartbeat seen by this host for " +
            duration_text(std::max(*holder.unchanged, std::chrono::milliseconds(0)));
  }
  return text;
}

std::string holders_shown(const std::vector<LockHolder>& holders) {
  std::string text;
  for (const LockHolder& holder : holders) {
    text += (text.empty() ? "held by " : "; and by ") + holder_shown(holder);
  }
  return text.empty() ? "it has no holder" : text;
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
    app.add_flag("-v,--verbose", verbose, "print progress details");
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

// Neither `break` nor `unfreeze` ends a reservation, so both say which command does.
void report_reservations(const std::string& name, const std::vector<LockReservation>& remaining) {
  for (const LockReservation& reservation : remaining) {
    complain(name + " remains " + unbroken(reservation_text(reservation)));
  }
  if (!remaining.empty()) {
    complain(fmt::format("to end {}, run: dex-lock unreserve {} --force",
                         remaining.size() == 1 ? "the reservation" : "all reservations", name));
  }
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
    complain(name + " is not held");
    report_reservations(name, list_reservations(name).value_or(std::vector<LockReservation>()));
    return kRefused;
  }
  const SiteReading site = read_lock_quickly(name);
  const LockStatus lock = site.lock(name);
  for (const LockHolder& holder : *holders) {
    const auto seen = std::ranges::find(lock.holders, holder.token, &HolderStatus::token);
    const std::string silence = seen == lock.holders.end() ? "-" : silence_text(*seen);
    complain(fmt::format("{} is held by {}", name, holder_shown(holder, silence)));
    complain(
        fmt::format("make sure that its job has stopped, then run: dex-lock break {} --token {}",
                    name, holder.token));
  }
  return static_cast<int>(ExitStatus::usage);
}

}  // namespace

int break_command(std::span<const std::string> words) {
  CLI::App app(
      "Takes a lock away from its holder immediately. The holder's command may keep running until "
      "its next renewal. Without --token, this command only shows the holder.",
      "dex-lock break");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # show the holder and its token
  dex-lock break backup
  # take the lock away from that holder
  dex-lock break backup --token 17
)");
  std::string name;
  std::string token_text;
  Telling telling;
  app.add_option("NAME", name, "name of the lock")->required();
  auto* token_option = app.add_option("--token", token_text,
                                      "the holder's fencing token, as shown by dex-lock break NAME")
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
    return usage_error("--token must be a whole number from 1 to 9223372036854775807");
  }
  Remarks remarks;
  const auto outcome = break_lock(name, *token, remarks);
  const int status = told(name, outcome, remarks, "the lock was not broken: ", "", telling);
  if (!outcome) {
    return status;
  }
  if (outcome->done) {
    complain(fmt::format("broken: token {} no longer holds {}; the lock {}", *token, name,
                         !outcome->holders.empty() ? "is now " + holders_shown(outcome->holders)
                         : outcome->reservations.empty() ? "is now free"
                                                         : "has no holder"));
    complain(
        "the previous holder's token is stale, but its command may keep running until its next "
        "renewal");
  }
  report_reservations(name, outcome->reservations);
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
  CLI::Option* wait_option = nullptr;

  void add_to(CLI::App& app) {
    app.add_option("NAME", options.name, "name of the lock")->required();
    app.add_option("--note", options.note, "reason to show to waiting clients")->type_name("TEXT");
    wait_option = app.add_option("--wait", wait, "wait up to this long for the lock to be free")
                      ->type_name("SECONDS");
    telling.add_to(app);
  }

  int freeze() {
    if (wait_option->count() > 0 &&
        !read_duration(wait, kStopLimits, "--wait", options.wait.emplace())) {
      return static_cast<int>(ExitStatus::usage);
    }
    options.on_wait = said_once(telling.verbose);
    Remarks remarks;
    auto outcome = hold_lock(options, remarks);
    const std::string doubt = outcome && outcome->done ? std::exchange(outcome->reason, "") : "";
    const int status = told(options.name, outcome, remarks, "", "", telling);
    if (outcome && outcome->done) {
      complain(fmt::format(
          "{0} is frozen; {1}; no client can acquire it until you run dex-lock unfreeze {0}",
          options.name, holders_shown(outcome->holders)));
    }
    if (!doubt.empty()) {
      complain(fmt::format("warning: lock {} {}; check its name", options.name, doubt));
    }
    return status;
  }
};

int unfreeze(const std::string& name, bool by_force, const char* not_done, const Telling& telling) {
  Remarks remarks;
  const auto outcome = lift_hold(name, remarks, by_force);
  const int status =
      told(name, outcome, remarks, not_done, name + " is no longer frozen; ", telling);
  if (outcome) {
    report_reservations(name, outcome->reservations);
  }
  return status;
}

// Returns the lock if no server has it frozen, as happens with a mistyped name. All servers must
// answer, because an unreachable one may hold what an unconfirmed `freeze` has left.
std::optional<LockStatus> lock_if_open_everywhere(const std::string& name) {
  const SiteReading site = read_lock_quickly(name);
  const auto is_open = [](const LockOnServer& one) { return one.lock && one.lock->closed.empty(); };
  return !site.copies.empty() && std::ranges::all_of(site.copies, is_open)
             ? std::optional(site.lock(name))
             : std::nullopt;
}

constexpr const char* kForce =
    "unfreeze a lock that is being migrated to these servers, even though a client may still hold "
    "it on the servers that it came from";

}  // namespace

int freeze_command(std::span<const std::string> words) {
  CLI::App app(
      "Freezes a lock for maintenance. The current holder keeps the lock, but no other client can "
      "acquire it until you unfreeze it.",
      "dex-lock freeze");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # freeze the lock and wait up to an hour for its holder to finish
  dex-lock freeze backup --note "new disks" --wait 1h
)");
  Freezing freezing;
  freezing.add_to(app);
  const auto status = parse_words(app, words);
  return status ? *status : freezing.freeze();
}

int unfreeze_command(std::span<const std::string> words) {
  CLI::App app("Unfreezes a lock. If the lock is free, the first waiter acquires it immediately.",
               "dex-lock unfreeze");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # make the lock available again after maintenance
  dex-lock unfreeze backup
)");
  std::string name;
  bool by_force = false;
  Telling telling;
  app.add_option("NAME", name, "name of the lock")->required();
  app.add_flag("--force", by_force, kForce);
  telling.add_to(app);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (const auto lock = lock_if_open_everywhere(name)) {
    complain(name + " was not frozen");
    report_reservations(name, lock->reservations);
    ChangeOutcome outcome;
    outcome.done = true;
    for (const HolderStatus& holder : lock->holders) {
      outcome.holders.push_back({holder.token, holder.who, holder.sharing, holder.unchanged});
    }
    return told(name, outcome, {}, "", "", telling);
  }
  return unfreeze(name, by_force, "cannot unfreeze the lock: ", telling);
}

int handover_command(std::span<const std::string> words) {
  CLI::App app(
      "Hands over a lock that the calling program holds to a waiter. If there are no waiters, the "
      "program keeps the lock.",
      "dex-lock handover");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # in the script that holds the lock: hand it over to the next waiter
  dex-lock handover backup
  # hand it over to the waiter on host2
  dex-lock handover backup --to host2
)");
  OneShotOptions options;
  std::string to;
  Telling telling;
  app.add_option("NAME", options.name, "name of the lock")->required();
  const auto* to_option =
      app.add_option("--to", to,
                     "any part of the waiter's displayed name (default: the next waiter)")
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
  return told(options.name, outcome, remarks,
              "the lock was not handed over: ", "the lock was handed over; ", telling);
}

namespace {

int migrate_each(const std::vector<std::string>& names, bool are_typed, MigrationOptions& options,
                 const Telling& telling) {
  int worst = static_cast<int>(ExitStatus::ok);
  ProgressLine progress;
  options.on_progress = [&progress](std::size_t done, std::size_t total) {
    progress.show("moving", done, total);
  };
  Remarks remarks;
  migrate_locks(
      options, names, remarks, [&](const std::string& name, Result<ChangeOutcome> outcome) {
        const std::string doubt =
            outcome && outcome->done ? std::exchange(outcome->reason, {}) : "";
        const bool warns = are_typed && !doubt.empty();
        if (!outcome || !outcome->done || warns || telling.verbose || telling.json) {
          progress.clear();
        }
        worst = std::max(worst, told(name, outcome, std::exchange(remarks, {}),
                                     name + " was not moved: ", name + " has moved; ", telling));
        if (warns) {
          complain(
              fmt::format("warning: lock {} {}; check its name, because a lock that has not moved "
                          "can have a holder in each group",
                          name, doubt));
        }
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
    auto* all_flag =
        app.add_flag("--all", all,
                     "move all locks, and stop clients from creating locks on the old lock servers")
            ->excludes(names_option);
    app.add_flag(
           "--give-up", give_up,
           "undo --all, so that clients can create locks on the old lock servers again; use this "
           "only if no client has the new configuration yet")
        ->excludes(names_option)
        ->excludes(all_flag);
    from_option = app.add_option("--from", from,
                                 "configuration directory for the old lock servers (default: the "
                                 "current configuration)")
                      ->type_name("DIR");
    app.add_option("--to", options.to, "configuration directory for the new lock servers")
        ->type_name("DIR");
    wait_option = app.add_option("--wait", wait, "wait up to this long for each lock to be free")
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
      const auto reopened = give_up_migration(options.from);
      if (reopened) {
        complain(
            "the servers accept new lock names again; locks that have moved or begun to move stay "
            "closed, so check dex-lock list and see \"Resume or cancel a move\" in "
            "docs/operations.md");
      }
      return ended(reopened);
    }
    if (options.to.empty() || (names.empty() && !all)) {
      return usage_error(
          options.to.empty()
              ? "--to DIR is required; DIR is the configuration directory for the new lock servers"
              : "specify the locks to move, or pass --all");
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
          fmt::format("locks to move: {}; the old servers no longer accept new locks, so switch "
                      "your clients to the new configuration",
                      names.size()));
    }
    const int status = migrate_each(names, !all, options, telling);
    if (!all && status == static_cast<int>(ExitStatus::ok)) {
      complain(std::string("clients can still create other locks on the old lock servers; ") +
               (can_migrate_all(options) ? "to prevent that, run migrate with --all"
                                         : "switch all clients to the new configuration, and "
                                           "migrate the remaining locks by name"));
    }
    return status;
  }
};

}  // namespace

int migrate_command(std::span<const std::string> words) {
  CLI::App app(
      "Moves locks to a different group of lock servers. A lock cannot be acquired while it is "
      "being moved. Its fencing tokens keep increasing, and the old servers report its new "
      "location to clients. If the command fails or is interrupted, run it again.",
      "dex-lock migrate");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # move all locks, waiting up to an hour for each to be free; switch your
  # clients to the new configuration when the command prompts you
  dex-lock migrate --all --to /etc/dex-lock.new --wait 1h
  # move one lock if it is free now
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
