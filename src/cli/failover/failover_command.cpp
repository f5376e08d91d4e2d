#include "cli/failover/failover_command.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "cli/args/closest_word.hpp"
#include "cli/args/parse.hpp"
#include "cli/failover/failover_change.hpp"
#include "cli/failover/metrics_command.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/failover_text.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_of.hpp"
#include "client/host/who_text.hpp"
#include "dexlock/exit_status.hpp"
#include "failover/guard.hpp"
#include "failover/package_check.hpp"
#include "failover/package_load.hpp"
#include "failover/package_places.hpp"
#include "failover/supervisor.hpp"
#include "failover/supervisor_requests.hpp"
#include "os/platform/abilities.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/stop_support.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr int kGuardListener = 3;
constexpr int kLookEveryMs = 200;

// Returns the name under which this host appears in packages.
std::string short_host_name() {
  const char* chosen = std::getenv("DEXLOCK_HOST");
  return chosen != nullptr && *chosen != '\0' ? chosen : system_host_name();
}

// Returns an empty string if a supervisor can use this host's name.
std::string why_host_name_is_unusable() {
  const auto checked = check_package_name(short_host_name());
  return checked ? std::string()
                 : "cannot use this host's name: " + checked.error().text + "; set DEXLOCK_HOST";
}

struct FailoverOptions {
  std::string action;
  std::vector<std::string> names;
  std::string to;
  std::string wait = "60";
  milliseconds wait_limit{};
  bool wait_grows = true;  // The user has not chosen the limit.
  bool json = false;
  std::string own_path;  // of this program
};

constexpr std::chrono::seconds kSupervisorPatience{3};  // one may just have been started
// On slow servers, the supervisors need about this many times as long for a change as one reading
// of the package takes.
constexpr int kLooksPerChange = 8;
constexpr std::chrono::seconds kSlowLook{2};
constexpr int kNotDone = static_cast<int>(ExitStatus::not_held);

// --- looking

void report_obstacles(const PackageView& view) {
  for (const std::string& obstacle : view.obstacles) {
    complain("package " + view.name + ": " + obstacle);
  }
}

// Looks until it is as it should be.
int wait_until(const FailoverOptions& options, const std::string& what,
               const std::function<bool(const PackageView&)>& is_done) {
  const auto began = std::chrono::steady_clock::now();
  bool told = false;
  std::chrono::nanoseconds limit = options.wait_limit;
  while (true) {
    const auto asked = std::chrono::steady_clock::now();
    const auto view = look_at_package(options.names.front());
    if (const auto took = std::chrono::steady_clock::now() - asked;
        view && options.wait_grows && took >= kSlowLook) {
      limit = std::max(limit, options.wait_limit + kLooksPerChange * took);
    }
    if (view && is_done(*view)) {
      return static_cast<int>(ExitStatus::ok);
    }
    const auto waited = std::chrono::steady_clock::now() - began;
    if (view && waited >= kSupervisorPatience && waited < limit &&
        std::ranges::none_of(view->hosts, &HostView::alive) && !std::exchange(told, true)) {
      complain("waiting for a supervisor; to start one, run: dex-lock failover run " +
               options.names.front());
    }
    if (waited >= limit) {
      complain(fmt::format("{} {} yet: {}", options.names.front(), what,
                           view ? hosts_text(*view) : view.error().text));
      return kNotDone;
    }
    ::poll(nullptr, 0, kLookEveryMs);
  }
}

// --- the supervisor on this host

int reload_or_restart(const FailoverOptions& options) {
  const std::string& package = options.names.front();
  const auto directory = package_directory(package);
  if (!directory) {
    return failed_by(directory.error());
  }
  using Kind = SupervisorAnswer::Kind;
  const auto answer = request_of_supervisor(*directory, options.action, options.wait_limit);
  const auto report_unconfirmed = [&](std::string_view reason) {
    complain(fmt::format(
        "{0}: the {1} is unconfirmed, because {2}; check its log (journalctl -u dex-failover@{0})",
        package, options.action, reason));
  };
  if (!answer.text.empty()) {
    complain(package + ": " + answer.text);
  }
  switch (answer.kind) {
    case Kind::done:
      return static_cast<int>(ExitStatus::ok);
    case Kind::unconfirmed:
      report_unconfirmed("the supervisor has no socket and accepts only signals");
      return static_cast<int>(ExitStatus::ok);
    case Kind::invalid:
      return static_cast<int>(ExitStatus::configuration);
    case Kind::refused:
      break;
    case Kind::absent:
      complain("no supervisor for " + package + " is running on this host");
      break;
    case Kind::exited:
      complain(
          fmt::format("{0}: the supervisor exited during the {1}; check its log (journalctl -u "
                      "dex-failover@{0})",
                      package, options.action));
      break;
    case Kind::timed_out:
      report_unconfirmed("the supervisor did not answer in time, although it may still act later");
      break;
  }
  return kNotDone;
}

int run_package(const FailoverOptions& options) {
  const std::string& name = options.names.front();
  if (!abilities().supports_failover) {
    return usage_error(
        "a supervisor runs only on Linux, because it must be able to stop every process of the "
        "package; run it on a Linux host");
  }
  if (const auto supported = check_stop_support(); !supported) {
    return failed_by(supported.error());
  }
  auto settings = load_package(name);
  if (!settings) {
    return failed_by(settings.error());
  }
  const auto directory = package_directory(name);
  if (!directory) {
    return failed_by(directory.error());
  }
  if (const std::string why = why_host_name_is_unusable(); !why.empty()) {
    return usage_error(why);
  }
  const auto done = supervise({.settings = std::move(*settings),
                               .directory = *directory,
                               .host = short_host_name(),
                               .guard_program = {options.own_path, "failover", "guard", name},
                               .own_program = {options.own_path, "failover", "run", name}});
  if (!done) {
    complain(name + ": " + done.error().text);
    return done.error().code == Errc::held_by_other ? kNotDone : status_of(done.error());
  }
  return static_cast<int>(ExitStatus::ok);
}

// --- what operators want

// What is wanted of a name that nobody has heard of would be kept, and reported as done.
bool is_known(const std::string& name) {
  const auto here = packages_here();
  if (std::ranges::find(here, name) != here.end()) {
    return true;
  }
  const SiteReading site = survey_store(/*tests_servers=*/false);
  if (!site.doubt.empty() || site.packages.contains(name)) {
    return true;
  }
  complain("unknown package " + name +
           ": no host has a package with this name; see dex-lock failover status");
  return false;
}

// Where it is up; or null.
const HostView* host_of(const PackageView& view) {
  const HostView* active = view.active();
  const bool up = active != nullptr && (active->report.state == PackageState::running ||
                                        active->report.state == PackageState::degraded);
  return up ? active : nullptr;
}

int start_package(const FailoverOptions& options) {
  if (!is_known(options.names.front())) {
    return kNotDone;
  }
  if (const auto wanted = want_running(options.names.front(), Running::yes); !wanted) {
    return failed_by(wanted.error());
  }
  bool is_explained = false;
  return wait_until(options, "is not running", [&](const PackageView& view) {
    if (host_of(view) == nullptr && !std::exchange(is_explained, true)) {
      report_obstacles(view);
      if (view.control.maintenance) {
        complain(fmt::format(
            "package {0} is in maintenance, so no host starts it; to end that, run dex-lock "
            "failover maintenance {0} off",
            view.name));
      }
    }
    return host_of(view) != nullptr;
  });
}

int stop_package(const FailoverOptions& options) {
  if (!is_known(options.names.front())) {
    return kNotDone;
  }
  if (const auto wanted = want_running(options.names.front(), Running::no); !wanted) {
    const int status = failed_by(wanted.error());
    if (status == kNotDone) {
      complain(
          "to stop the package without the lock servers, run this on its host: systemctl stop "
          "dex-failover@" +
          options.names.front());
    }
    return status;
  }
  return wait_until(options, "has not stopped",
                    [](const PackageView& view) { return view.is_stopped(); });
}

int move_package(const FailoverOptions& options) {
  const auto moved = want_moved(options.names.front(), options.to);
  if (!moved) {
    return failed_by(moved.error());
  }
  if (!*moved) {
    return static_cast<int>(ExitStatus::ok);
  }
  const Move& move = **moved;
  return wait_until(options, "has not moved", [&](const PackageView& now) {
    const HostView* there = host_of(now);
    return there != nullptr &&
           (move.to.empty() ? there->name != move.from : there->name == move.to);
  });
}

int set_maintenance(FailoverOptions options) {
  const auto word = std::ranges::find_if(
      options.names, [](const std::string& name) { return name == "on" || name == "off"; });
  if (word == options.names.end()) {
    return usage_error(fmt::format("specify \"on\" or \"off\"; use {0} {1} on, or {0} {1} off",
                                   "dex-lock failover maintenance", options.names.front()));
  }
  if (options.names.size() == 1) {
    return usage_error("the package name is missing; use dex-lock failover maintenance PACKAGE " +
                       *word);
  }
  const bool on = *word == "on";
  options.names.erase(word);
  if (!is_known(options.names.front())) {
    return kNotDone;
  }
  return ended(want_maintenance(options.names.front(), on ? Maintenance::on : Maintenance::off));
}

int forget(const FailoverOptions& options) {
  const std::string& name = options.names.front();
  return is_known(name) ? ended(forget_package(name)) : kNotDone;
}

// --- what there is

// Returns null without a majority, because the servers' replies may then be out of date.
const PackageViews* surveyed_views(const SiteReading& survey) {
  return survey.doubt.empty() ? &survey.packages : nullptr;
}

// Returns the packages that are configured on this host and should be running, but are not.
std::vector<std::string> idle_packages_here(const FailoverOptions& options,
                                            const PackageViews& views) {
  std::vector<std::string> names = packages_here();
  std::erase_if(names, [&](const std::string& name) {
    const auto view = views.find(name);
    return (!options.names.empty() && name != options.names.front()) ||
           (view != views.end() && (!view->second.control.run || view->second.active() != nullptr ||
                                    !view->second.obstacles.empty()));
  });
  return names;
}

// A supervisor cannot report every cause, for example if it may not write to the lock servers.
void explain_idle_packages(const std::vector<std::string>& names) {
  if (names.empty()) {
    return;
  }
  const auto survey = survey_store();
  for (const std::string& name : names) {
    const auto settings = read_package(name);
    if (!settings) {
      complain(settings.error().text);
      continue;
    }
    for (const auto& problems : {check_store(*settings, survey).problems,
                                 unmet_dependencies(*settings, surveyed_views(survey))}) {
      for (const std::string& problem : problems) {
        complain("package " + name + ": " + problem);
      }
    }
  }
}

// Without a majority people see what the other lock servers know; programs, which might take it for
// the truth, do not.
int show_status(const FailoverOptions& options) {
  const auto sight =
      watch_packages(options.names.empty() ? "" : options.names.front(), /*is_report=*/true);
  if (!sight) {
    return failed_by(sight.error());
  }
  bool is_migrating = false;
  for (const LockStatus& lock : sight->locks.locks) {
    const std::string rest = lock.name.substr(lock_of("").size());
    const std::string name = rest.substr(0, rest.find('/'));
    if (options.names.empty() && lock.name == control_of(name)) {
      if (const auto why = why_control_is_unknown(sight->locks.locks, name); !why.empty()) {
        complain("warning: this status may be wrong, because " + why);
        is_migrating = true;
      }
    }
  }
  if (sight->doubt.empty() && sight->packages.empty() && !is_migrating && !options.json) {
    complain(fmt::format("no supervisor for {} has reported yet; start one on each host with {} {}",
                         options.names.empty() ? "any package" : options.names.front(),
                         "dex-lock failover run",
                         options.names.empty() ? "PACKAGE" : options.names.front()));
  }
  if (sight->doubt.empty()) {
    if (options.json) {
      return print(failover_json(sight->packages) + '\n');
    }
    const int status = print(failover_table(sight->packages));
    for (const auto& [name, view] : sight->packages) {
      report_obstacles(view);
    }
    explain_idle_packages(idle_packages_here(options, sight->packages));
    return status;
  }
  if (!options.json && !sight->packages.empty()) {
    static_cast<void>(print(failover_table(sight->packages)));
  }
  complain(sight->doubt +
           " | this status may be out of date | no package will be started, but a running package "
           "continues unless its lock is lost");
  return kNotDone;
}

int list_packages() {
  std::string text;
  for (const std::string& name : packages_here()) {
    text += name + '\n';
  }
  return print(text);
}

PackageFindings all_findings(const PackageSettings& settings, const SiteReading& survey) {
  PackageFindings all = check_package(settings, surveyed_views(survey), short_host_name());
  const PackageFindings store = check_store(settings, survey);
  all.problems.insert(all.problems.end(), store.problems.begin(), store.problems.end());
  all.notes.insert(all.notes.end(), store.notes.begin(), store.notes.end());
  if (std::string why = why_host_name_is_unusable(); !why.empty()) {
    all.problems.push_back(std::move(why));
  }
  return all;
}

int check_packages(const FailoverOptions& options) {
  const auto survey = survey_store();
  int status = 0;
  const auto names = options.names.empty() ? packages_here() : options.names;
  for (const std::string& name : names) {
    const auto settings = load_package(name);
    if (!settings) {
      status = failed_by(settings.error());
      continue;
    }
    const PackageFindings findings = all_findings(*settings, survey);
    for (const std::string& problem : findings.problems) {
      complain("package " + name + ": " + problem);
      status = static_cast<int>(ExitStatus::configuration);
    }
    for (const std::string& warning : findings.warnings) {
      complain(fmt::format("package {}: warning: {}", name, warning));
    }
    if (findings.problems.empty()) {
      std::string text =
          fmt::format("package {}: {}\n", name,
                      findings.warnings.empty() ? "fine" : "usable, but has warnings");
      for (const std::string& note : findings.notes) {
        text += "  " + shown_text(note) + '\n';
      }
      if (settings->watchdog.empty()) {
        text +=
            "  no watchdog is set: if the supervisor and the guard are both killed and no "
            "supervisor restarts within the timeout, the package keeps running without its lock\n";
      }
      if (settings->fence.empty()) {
        text +=
            "  no fence command is set: if the package cannot be stopped, the failure is only "
            "reported\n";
      }
      status = std::max(status, print(text));
    }
  }
  if (!survey.doubt.empty()) {
    const bool is_explained = survey.store.rejects_client || survey.store.denies_listing;
    complain(
        "cannot compare the settings with those of the other hosts, or check the packages' locks "
        "and the servers' permissions and delay: " +
        survey.doubt + (is_explained ? "" : survey.errors()));
    status = status == 0 ? kNotDone : status;
  }
  return status;
}

struct Action {
  std::string_view name;
  std::string_view takes;  // as people type it
  std::string_view text;   // of the help
  std::size_t names_min;
  std::size_t names_max;
  int (*act)(const FailoverOptions& options);
};

constexpr std::array kActions{
    Action{"run", "PACKAGE",
           "supervise the package on this host; SIGTERM hands it over to another host", 1, 1,
           run_package},
    Action{"start", "PACKAGE", "start the package on one of its hosts", 1, 1, start_package},
    Action{"stop", "PACKAGE", "stop the package on all hosts; it stays stopped after a reboot", 1,
           1, stop_package},
    Action{"move", "PACKAGE", "move the package to the host given by --to, or to any other host", 1,
           1, move_package},
    Action{"maintenance", "PACKAGE on|off",
           "while on, supervisors do not check, start or stop the package", 1, 2,
           [](const FailoverOptions& o) { return set_maintenance(o); }},
    Action{"status", "[PACKAGE]", "show where the package is running and its state on each host", 0,
           1, show_status},
    Action{"forget", "PACKAGE",
           "forget hosts that have no supervisor, or the whole package if none has one", 1, 1,
           forget},
    Action{"list", "", "list the packages that are configured on this host", 0, 0,
           [](const FailoverOptions&) { return list_packages(); }},
    Action{"metrics", "", "same as dex-lock metrics", 0, 0,
           [](const FailoverOptions&) { return print_metrics(); }},
    Action{"check-conf", "[PACKAGE...]",
           "check that the package can start, and compare its settings with the other hosts", 0,
           1000, check_packages},
    Action{"reload", "PACKAGE", "make this host's supervisor reload its settings", 1, 1,
           reload_or_restart},
    Action{"restart", "PACKAGE", "restart this host's supervisor; the package keeps running", 1, 1,
           reload_or_restart},
};

std::string typed(const Action& action) {
  return fmt::format("{}{}{}", action.name, action.takes.empty() ? "" : " ", action.takes);
}

std::string help_of_actions() {
  std::string text = "actions:\n";
  for (const Action& action : kActions) {
    text += fmt::format("  {}  {}\n", typed(action), action.text);
  }
  return text;
}

const Action* action_called(const std::string& name) {
  const auto* const found = std::ranges::find(kActions, name, &Action::name);
  return found == kActions.end() ? nullptr : found;
}

// People write "failover web stop" as well.
std::string no_action(const FailoverOptions& options) {
  for (const std::string& word : options.names) {
    if (const Action* const meant = action_called(word)) {
      return "failover: the action must come first; use dex-lock failover " + typed(*meant);
    }
  }
  std::vector<std::string> names;
  for (const Action& action : kActions) {
    names.emplace_back(action.name);
  }
  return "failover: unknown action " + options.action + " (see dex-lock failover --help)" +
         did_you_mean(options.action, names);
}

}  // namespace

int failover_command(std::span<const std::string> words) {
  if (words.size() == 2 && words[0] == "guard") {  // as a supervisor starts it
    auto directory = package_directory(words[1]);
    if (!directory) {
      return failed_by(directory.error());
    }
    return guard_package(
        {.directory = std::move(*directory), .listener = UniqueFd(kGuardListener)});
  }
  CLI::App app(
      "Keeps a service, called a package, running on exactly one of several hosts. Each host runs "
      "a supervisor for the package (the run action). The supervisor that acquires the package's "
      "lock starts the package, monitors it, and stops it before another host can acquire the "
      "lock. You can run start, stop, move and maintenance on any host, and they apply to all "
      "hosts.",
      "dex-lock failover");
  app.group("Failover");
  app.footer(help_of_actions() + R"(environment:
  DEXLOCK_HOST  this host's name (default: the host name up to the first dot)
files:
  /etc/dex-lock/failover/PACKAGE.conf  settings of the package
  /etc/dex-lock/failover/PACKAGE  default script for start, stop and status
examples:
  # run a supervisor on each host (or: systemctl enable --now dex-failover@web)
  dex-lock failover run web
  # show where the package is running
  dex-lock failover status
  # move the package to another host
  dex-lock failover move web --to hostb
  # pause supervision while you work on the service, then resume it
  dex-lock failover maintenance web on
  dex-lock failover maintenance web off
)");
  FailoverOptions options;
  app.add_option("ACTION", options.action, "one of the actions listed below")->required();
  app.add_option("PACKAGE", options.names, "name of the package");
  app.add_option("--to", options.to,
                 "move: the target host (case-insensitive; the domain is optional)")
      ->type_name("HOST");
  app.add_option("--wait", options.wait,
                 "start, stop, move, reload, restart: how long to wait for the result (default: 60 "
                 "s, or longer on slow lock servers)")
      ->each([&options](const std::string&) { options.wait_grows = false; })
      ->type_name("DURATION");
  app.add_flag("--json", options.json, "status: print JSON");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  const Action* const action = action_called(options.action);
  if (action == nullptr) {
    return usage_error(no_action(options));
  }
  if (options.names.size() < action->names_min || options.names.size() > action->names_max) {
    return usage_error(
        fmt::format("failover {}: wrong number of arguments; use dex-lock failover {}",
                    action->name, typed(*action)));
  }
  for (const std::string& name : options.names) {
    if (const auto checked = check_package_name(name); !checked) {
      return usage_error(checked.error().text);
    }
  }
  if (!options.to.empty() && options.action != "move") {
    return usage_error("--to can only be used with move");
  }
  if (!read_duration(options.wait, {}, "--wait", options.wait_limit)) {
    return static_cast<int>(ExitStatus::usage);
  }
  options.own_path = own_program();
  return action->act(options);
}

}  // namespace dexlock
