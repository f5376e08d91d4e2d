#include "cli/inspect/look_options.hpp"

#include <CLI/CLI.hpp>
#include <utility>

#include "cli/jobs/verdict_text.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/last_run_text.hpp"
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

std::string unconfirmed_reading_text(const std::string& name) {
  return "the state of " + name +
         " is unknown, because it cannot be read from a majority of the lock servers; run dex-lock "
         "doctor for details";
}

SiteReading read_lock_quickly(const std::string& name) {
  const auto inspector = JobInspector::open({.majority_is_enough = true}, std::nullopt, true);
  if (!inspector) {
    return {};
  }
  auto site = read_site(**inspector, {.pattern = name, .is_name = true});
  return site && site->doubt.empty() ? std::move(*site) : SiteReading();
}

void report_schedule(const SiteReading& site, const LockStatus& lock) {
  if (const JobState& job = site.jobs.of(lock); job.due && site.doubt.empty()) {
    complain(lock.name + (job.is_late() ? " is late: " : " is on schedule: ") +
             schedule_summary(lock, *job.due, site.at) +
             (job.snooze ? "; " + snooze_summary(*job.snooze) : ""));
  }
}

int status_after(const ServersStatus& servers, const std::vector<std::string>& troubles,
                 const std::string& verdict) {
  complain_of({.warnings = server_troubles(servers, troubles)}, false);
  if (servers.has_majority()) {
    return static_cast<int>(ExitStatus::ok);
  }
  complain(verdict + "; run dex-lock doctor for details");
  return static_cast<int>(servers.usable ? ExitStatus::not_held : ExitStatus::configuration);
}

}  // namespace dexlock
