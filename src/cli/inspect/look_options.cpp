#include "cli/inspect/look_options.hpp"

#include <CLI/CLI.hpp>
#include <utility>

#include "base/server_message.hpp"
#include "cli/inspect/heartbeat_watch.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {
namespace {

constexpr DurationLimits kPatienceLimits{std::chrono::milliseconds(10), std::chrono::hours(1)};

}  // namespace

void LookOptions::add_to(CLI::App& app, bool with_json) {
  if (with_json) {
    app.add_flag("--json", json, "print one line of JSON");
  }
  app.add_option("--patience", patience,
                 majority_is_enough
                     ? "wait up to this long for every server, even after a majority has responded"
                     : "give up on a server that does not respond within this time")
      ->each([this](const std::string&) { majority_is_enough = false; })
      ->type_name("SECONDS")
      ->capture_default_str();
}

bool LookOptions::read(InspectorOptions& options) const {
  options.majority_is_enough = majority_is_enough;
  return read_duration(patience, kPatienceLimits, "--patience", options.patience);
}

std::expected<std::unique_ptr<JobInspector>, int> LookOptions::open(
    CLI::App& app, std::span<const std::string> words) const {
  if (const auto status = parse_words(app, words)) {
    return std::unexpected(*status);
  }
  InspectorOptions options;
  if (!read(options)) {
    return std::unexpected(static_cast<int>(ExitStatus::usage));
  }
  auto inspector = JobInspector::open(options);
  if (!inspector) {
    return std::unexpected(failed_by(inspector.error()));
  }
  return std::move(*inspector);
}

bool is_confirmed_reading(const OneLockStatus& reading) {
  return reading.servers.has_majority() && is_read_from_majority(reading);
}

std::string unconfirmed_reading_text(const std::string& name) {
  return "the state of " + name +
         " is unknown, because it cannot be read from a majority of the lock servers; run dex-lock "
         "doctor for details";
}

std::string shown_verdict(const ServersStatus& servers, const StoreFacts& store) {
  return servers.usable && store.rejects_client ? std::string(kRejectedClientVerdict)
                                                : servers.verdict();
}

int status_after(const ServersStatus& servers, const std::vector<std::string>& troubles,
                 const std::optional<std::string>& verdict) {
  std::vector<std::string> told = servers.problems;
  for (const ServerStatus& server : servers.servers) {
    told.push_back(server.trouble);
  }
  told.insert(told.end(), troubles.begin(), troubles.end());
  complain_of({.warnings = std::move(told)}, false);
  if (servers.has_majority()) {
    return static_cast<int>(ExitStatus::ok);
  }
  complain(verdict.value_or(servers.verdict()) + "; run dex-lock doctor for details");
  return static_cast<int>(servers.usable ? ExitStatus::not_held : ExitStatus::configuration);
}

}  // namespace dexlock
