#include "cli/inspect/show_command.hpp"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <optional>
#include <utility>

#include "base/try.hpp"
#include "cli/args/keeper_use.hpp"
#include "cli/inspect/look_options.hpp"
#include "cli/inspect/show_screen.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/one_shot.hpp"
#include "os/wall_time.hpp"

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

std::string reading_errors(const OneLockStatus& reading) {
  std::string lines;
  for (const LockOnServer& server : reading.on_server) {
    lines += server.trouble.empty() ? "" : " | " + server.trouble;
  }
  return lines;
}

std::string json_text(const LockReport& report) {
  const OneLockStatus& sight = report.reading;
  const auto& own = report.own;
  JsonObject object = json_answer();
  object.add_json("lock", json_of(sight.lock, {.is_confirmed = report.is_confirmed,
                                               .snooze = report.job.snooze}));
  object.add_json("own", own ? json_of(*own) : "null");
  std::vector<std::string> servers;
  for (std::size_t at = 0; at < sight.on_server.size(); ++at) {
    const LockOnServer& one = sight.on_server[at];
    servers.push_back(JsonObject()
                          .add("name", sight.servers.servers[at].name)
                          .add_if("trouble", one.trouble)
                          .add_json("lock", one.lock ? json_of(*one.lock) : "null")
                          .text());
  }
  object.add_json("servers", json_array(servers));
  add_group(object, sight.servers);
  return object.text() + '\n';
}

Result<LockReport> read_lock_report(JobInspector& inspector, const OneShotOptions& options) {
  TRY_ASSIGN(auto reading, inspector.lock(options.name));
  LockReport report{.reading = std::move(reading), .now = wall_time()};
  report.is_confirmed = is_confirmed_reading(report.reading);
  report.facts = inspector.facts_of(options.name);
  report.job = job_state(report.reading.lock, report.facts, report.now);
  return report;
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
  auto report = read_lock_report(**inspector, options);
  if (!report) {
    return failed_by(report.error());
  }
  const OneLockStatus& reading = report->reading;
  if (!reading.servers.usable) {
    return status_after(reading.servers, {});
  }
  report->own = own.value_or(std::nullopt);
  if (!report->is_confirmed) {
    // The screen lists the servers' errors itself.
    complain(unconfirmed_reading_text(options.name) + (as_json ? reading_errors(reading) : ""));
  } else if (!as_json && reading.lock.is_held()) {
    report->history = (*inspector)->history(options.name).value_or(HistoryStatus{}).holds;
  }
  return print(as_json ? json_text(*report) : show_screen(*report));
}

}  // namespace

int show_command(std::span<const std::string> words) {
  CLI::App app(
      "Shows the holder of a lock, its waiters, its last run and its next run. If stdout is not a "
      "terminal, it prints each lock server's copy of the lock, like show-lock.",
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
    return show_report(options, inspecting, look.json);
  }
  const auto text = show_lock(options, inspecting);
  return text ? print(shown_lines(*text)) : failed_by(text.error());
}

}  // namespace dexlock
