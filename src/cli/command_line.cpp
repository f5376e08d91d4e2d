#include "cli/command_line.hpp"

#include <algorithm>
#include <array>
#include <boost/system/system_error.hpp>
#include <cstdio>
#include <exception>
#include <span>
#include <string_view>

#include "base/hidden_passwords.hpp"
#include "cli/agent/agent_command.hpp"
#include "cli/args/closest_word.hpp"
#include "cli/args/command.hpp"
#include "cli/args/command_text.hpp"
#include "cli/args/completion.hpp"
#include "cli/args/help_text.hpp"
#include "cli/args/keeper_use.hpp"
#include "cli/args/manual_command.hpp"
#include "cli/change_commands.hpp"
#include "cli/dashboard/dashboard_command.hpp"
#include "cli/database_command.hpp"
#include "cli/failover/failover_command.hpp"
#include "cli/failover/metrics_command.hpp"
#include "cli/gateway_command.hpp"
#include "cli/guard/guard_command.hpp"
#include "cli/health_command.hpp"
#include "cli/inspect/check_command.hpp"
#include "cli/inspect/doctor_command.hpp"
#include "cli/inspect/history_command.hpp"
#include "cli/inspect/list_command.hpp"
#include "cli/inspect/show_command.hpp"
#include "cli/inspect/status_command.hpp"
#include "cli/inspect/top_command.hpp"
#include "cli/job_commands.hpp"
#include "cli/keeper_command.hpp"
#include "cli/one_shot_commands.hpp"
#include "cli/prune_command.hpp"
#include "cli/reconfigure_command.hpp"
#include "cli/reserve_commands.hpp"
#include "cli/restored_command.hpp"
#include "cli/retire_command.hpp"
#include "cli/run/remaining_command.hpp"
#include "cli/run/run_command.hpp"
#include "cli/run/stop_runs_command.hpp"
#include "cli/run/supervise_command.hpp"
#include "cli/serve_command.hpp"
#include "cli/text/complain.hpp"
#include "dexlock/exit_status.hpp"

namespace dexlock {
namespace {

constexpr std::array kCommands{
    Command{"run", run_command, false, "run a command while holding a lock"},
    Command{"remaining", remaining_command, false,
            "print the time left before the command is stopped"},
    Command{"agent", agent_command, false, "hold locks for another program, using JSON lines"},
    Command{"guard", guard_command, false, "run a command unless its fencing token is stale"},
    Command{"init-lock", init_lock_command, true, "check configuration and servers"},
    Command{"get-lock", get_lock_command, true, "try once to acquire or renew a lock"},
    Command{"release-lock", release_lock_command, true, "release a lock"},
    Command{"show-lock", show_lock_command, true, "show the holder and waiters of a lock"},
    Command{"reserve", reserve_command, false, "keep a lock for one key, across jobs and hosts"},
    Command{"unreserve", unreserve_command, false, "end a reservation"},
    Command{"once", once_command, false, "list finished jobs, store a schedule, or snooze alerts"},
    Command{"value", value_command, false, "read or store the value of a lock"},
    Command{"ask", ask_command, false, "ask the holder of a lock to release it"},
    Command{"break", break_command, false, "take a lock away from its holder"},
    Command{"freeze", freeze_command, false, "block a lock for maintenance"},
    Command{"unfreeze", unfreeze_command, false, "make a frozen lock available again"},
    Command{"handover", handover_command, false, "hand a lock to a waiter"},
    Command{"prune", prune_command, false, "remove unused locks from the lock servers"},
    Command{"migrate", migrate_command, false, "move locks to other lock servers"},
    Command{"reconfigure", reconfigure_command, false, "replace, add or retire lock servers"},
    Command{"retire", retire_command, false, "mark a removed lock server as retired"},
    Command{"restored", restored_command, false, "make locks safe after a database restore"},
    Command{"database", database_command, false, "set what happens after a database failover"},
    Command{"show", show_command, false, "show the holder, waiters and last run of a lock"},
    Command{"list", list_command, false, "list locks with their holders and waiters"},
    Command{"history", history_command, false, "show the latest holders of a lock"},
    Command{"check", check_command, false, "check that jobs have run on time"},
    Command{"metrics", metrics_command, false, "print Prometheus metrics for jobs and locks"},
    Command{"doctor", doctor_command, false, "diagnose problems and suggest fixes"},
    Command{"top", top_command, false, "monitor locks and servers in a full-screen view"},
    Command{"dashboard", dashboard_command, false, "serve a web page that shows locks and jobs"},
    Command{"status", status_command, false, "show the status of the lock servers"},
    Command{"failover", failover_command, false, "keep a service running on one of several hosts"},
    Command{"keeper", keeper_command, false, "keep SSH connections open for later commands"},
    Command{"serve", serve_command, false, "run a lock server for many clients"},
    Command{"health", health_command, false, "check whether a lock server is healthy"},
    Command{"lock-server-init", server_init_command, true, "check a lock server's store at boot"},
    Command{"manual", manual_command, false, "generate manual pages or shell completion"},
    Command{"gateway", gateway_command, false, kHidden},
    Command{"stop-runs", stop_runs_command, false, kHidden},
    Command{"supervise", supervise_command, false, kHidden},
    Command{"complete", complete_command, false, kHidden},
};

// Jobs use these commands. The others either check that a login works, or must not depend on the
// processes of a job.
constexpr std::array<std::string_view, 11> kCommandsThatShareLogins{
    "run",       "agent", "get-lock", "release-lock", "show-lock", "reserve",
    "unreserve", "once",  "value",    "show",         "gateway"};

// Only a lack of memory, descriptors or threads arrives as an exception.
int carry_out(const Command& command, std::span<const std::string> words) {
  if (std::ranges::count(kCommandsThatShareLogins, command.name) > 0) {
    share_sessions();
  }
  std::string why;
  try {
    return command.run(words);
  } catch (const boost::system::system_error& error) {
    why = error.code().message();
  } catch (const std::exception& error) {
    why = error.what();
  }
  complain("cannot continue: " + why);
  const bool runs_another = command.run == run_command || command.run == guard_command;
  return static_cast<int>(runs_another ? ExitStatus::failed : ExitStatus::damaged);
}

bool is_help_word(const std::string& word) {
  return word == "--help" || word == "-h" || word == "help";
}

// Suggests a command for a word that other tools use, or else for a typing mistake.
std::string command_suggestion(const std::string& word) {
  if (word == "lock" || word == "acquire") {
    return "; use `run` to hold a lock while a command runs, or `reserve` to keep it afterward";
  }
  if (word == "snooze" || word == "silence" || word == "mute") {
    return "; use `dex-lock once NAME --snooze DURATION` to silence a scheduled job";
  }
  if (word == "unlock" || word == "release") {
    return "; `run` releases its lock when its command exits; use `unreserve` after `reserve`, "
           "`release-lock` after `get-lock`, or `unfreeze` after `freeze`";
  }
  std::vector<std::string> names;
  for (const Command& command : kCommands) {
    names.emplace_back(command.summary == kHidden ? "" : command.name);
  }
  return did_you_mean(word == "ls" ? "list" : word, names);
}

}  // namespace

std::span<const Command> all_commands() { return kCommands; }

int run_command_line(int argc, char** argv) {
  const std::vector<std::string> words(argv, argv + argc);
  const std::string called = words.empty() ? "" : words[0].substr(words[0].rfind('/') + 1);
  std::span<const std::string> rest = std::span(words).subspan(words.empty() ? 0 : 1);
  for (const Command& command : kCommands) {
    if (command.is_link && called == command.name) {
      name_program(called);
      return carry_out(command, rest);
    }
  }
  if (rest.empty()) {
    static_cast<void>(print(short_overview_text(kCommands), stderr));
    return static_cast<int>(ExitStatus::usage);
  }
  if (rest.size() == 2 && std::ranges::any_of(rest, is_help_word) &&
      std::ranges::count(rest, "--all") == 1) {
    return print(overview_text(all_command_texts()));
  }
  const std::vector<std::string> help_of{rest.size() > 1 ? rest[1] : "", "--help"};
  if (rest.size() > 1 && rest.front() == "help") {
    rest = help_of;
  }
  for (const Command& command : kCommands) {
    if (rest.front() == command.name) {
      return carry_out(command, rest.subspan(1));
    }
  }
  if (is_help_word(rest.front())) {
    return print(short_overview_text(kCommands));
  }
  if (rest.front() == "--version" || rest.front() == "-V") {
    // packaging/release searches the program for this line, because it cannot run a program for
    // another architecture. Without the volatile pointer, a compiler may split the text.
    static const char* const volatile kVersionLine = "dex-lock " DEXLOCK_VERSION "\n";
    return print(kVersionLine);
  }
  complain(with_help_pointer("unknown command \"" + with_passwords_hidden(rest.front()) + '"' +
                                 command_suggestion(rest.front()),
                             "dex-lock --help --all"));
  return static_cast<int>(ExitStatus::usage);
}

}  // namespace dexlock
