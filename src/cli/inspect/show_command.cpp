#include "cli/inspect/show_command.hpp"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <optional>
#include <utility>

#include "cli/args/keeper_use.hpp"
#include "cli/inspect/look_options.hpp"
#include "cli/inspect/show_screen.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/command_support.hpp"
#include "client/api/show_lock.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {
namespace {

std::string json_of(const OwnHoldStatus& own) {
  return JsonObject()
      .add("owner", own.owner)
      .add("holds", own.token != 0)
      .add("token", own.token == 0 ? std::nullopt : std::optional(own.token))
      .add("left_ms", own.token == 0 ? std::nullopt : std::optional(own.left.count()))
      .add("unconfirmed", own.unconfirmed)
      .text();
}

std::string json_text(const LockReport& report) {
  const auto& own = report.own;
  JsonObject object = json_answer();
  object.add_json("lock", json_of(report.status(), report.jobs, report.doubt.empty()));
  object.add_json("own", own ? json_of(*own) : "null");
  std::vector<std::string> servers;
  for (std::size_t at = 0; at < report.copies.size(); ++at) {
    const LockOnServer& one = report.copies[at];
    servers.push_back(JsonObject()
                          .add("name", report.servers.servers[at].name)
                          .add_if("trouble", one.trouble)
                          .add_json("lock", one.lock ? json_of(*one.lock, {}, true) : "null")
                          .text());
  }
  object.add_json("servers", json_array(servers));
  add_group(object, report.servers);
  return object.text() + '\n';
}

void add_screen_details(JobInspector& inspector, LockReport& report) {
  const std::string& name = report.status().name;
  if (report.status().is_held()) {
    report.history = inspector.history(name).value_or(HistoryStatus{}).holds;
  }
  if (const auto package = package_of_lock(name)) {
    const auto site = read_site(inspector, {.pattern = name + '*'});
    if (site && site->doubt.empty() && site->packages.contains(*package)) {
      report.package_problems = problems_of_package(site->packages.at(*package), site->locks.locks);
    }
  }
}

// An unconfirmed reading is printed too, because the servers' copies help to explain an outage.
int print_reading(const std::string& text, bool is_confirmed) {
  const int printed = print(text);
  return printed != 0 || is_confirmed ? printed : static_cast<int>(ExitStatus::not_held);
}

int show_report(const OneShotOptions& options, const InspectorOptions& inspecting, bool as_json) {
  const auto own = own_hold(options.name, options.owner);
  if (!own && as_json) {
    return failed_by(own.error());
  }
  const auto inspector = JobInspector::open(inspecting, options.keeper);
  if (!inspector) {
    return failed_by(inspector.error());
  }
  auto site = read_site(**inspector, {.pattern = options.name, .is_name = true});
  if (!site) {
    return failed_by(site.error());
  }
  if (!site->servers.usable) {
    return status_after(site->servers, {}, site->doubt);
  }
  LockReport report{std::move(*site), own.value_or(std::nullopt)};
  if (!report.doubt.empty()) {
    // The screen lists the servers' errors itself.
    complain(unconfirmed_reading_text(options.name) + (as_json ? report.errors() : ""));
  } else if (!as_json) {
    add_screen_details(**inspector, report);
  }
  return print_reading(as_json ? json_text(report) : show_screen(report), report.doubt.empty());
}

}  // namespace

int show_command(std::span<const std::string> words) {
  CLI::App app(
      "Shows the holder of a lock, its waiters, its last run and its next run. If stdout is not a "
      "terminal, it prints each lock server's copy of the lock, like show-lock. It exits with 1 if "
      "it cannot read the lock from a majority of the servers.",
      "dex-lock show");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # show who holds the lock
  dex-lock show backup
  # print the same information as JSON
  dex-lock show backup --json
)");
  OneShotOptions options;
  LookOptions look{.majority_is_enough = true};
  const auto* name =
      app.add_option("NAME", options.name, "name of the lock")->capture_default_str();
  const auto* owner = add_owner_option(app);
  look.add_to(app);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  InspectorOptions inspecting;
  if (!look.read(inspecting)) {
    return static_cast<int>(ExitStatus::usage);
  }
  options.owner = owner_in(*owner);
  options.keeper = keeper_use();
  if (look.json || ::isatty(STDOUT_FILENO) != 0) {
    if (!look.json && name->count() == 0) {
      complain("without a NAME, this shows the lock named default; dex-lock list shows all locks");
    }
    return show_report(options, inspecting, look.json);
  }
  const auto shown = describe_lock(options, inspecting);
  if (!shown) {
    return failed_by(shown.error());
  }
  if (!shown->is_confirmed) {
    complain(unconfirmed_reading_text(options.name));
  }
  return print_reading(shown_lines(shown->text), shown->is_confirmed);
}

}  // namespace dexlock
