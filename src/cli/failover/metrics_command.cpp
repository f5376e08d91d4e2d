#include "cli/failover/metrics_command.hpp"

#include <CLI/CLI.hpp>

#include "cli/args/parse.hpp"
#include "cli/failover/failover_metrics.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"

namespace dexlock {
namespace {

constexpr DurationLimits kMetricsWatchLimits{std::chrono::milliseconds(0), std::chrono::hours(24)};

}  // namespace

int print_metrics(std::chrono::milliseconds watch) {
  const auto inspector = JobInspector::open({.majority_is_enough = true});
  if (!inspector) {
    return failed_by(inspector.error());
  }
  const auto awaits_heartbeat = [](const SiteReading& site) { return !site.undecided.empty(); };
  return print(failover_metrics(*read_site(
      **inspector,
      {.tests_servers = true, .awaits_heartbeat = awaits_heartbeat, .watch_time = watch})));
}

int metrics_command(std::span<const std::string> words) {
  CLI::App app(
      "Prints Prometheus metrics for jobs, locks, lock servers and failover packages, even if no "
      "majority of the servers is reachable. It detects a crashed job by comparing heartbeats with "
      "those that an earlier call saved on this host, or five minutes later without them.",
      "dex-lock metrics");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # write metrics for the node_exporter textfile collector
  dex-lock metrics > dexlock.new && mv dexlock.new dexlock.prom
  # detect crashes sooner from a new container, which has no saved heartbeats
  dex-lock metrics --observe 1m
)");
  std::string watch_text = "0";
  app.add_option("--observe", watch_text,
                 "first wait up to this long for each holder to send a heartbeat or time out")
      ->type_name("DURATION");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  std::chrono::milliseconds watch{};
  return read_duration(watch_text, kMetricsWatchLimits, "--observe", watch)
             ? print_metrics(watch)
             : static_cast<int>(ExitStatus::usage);
}

}  // namespace dexlock
