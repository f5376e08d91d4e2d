#include "cli/failover/metrics_command.hpp"

#include <CLI/CLI.hpp>

#include "cli/args/parse.hpp"
#include "cli/failover/failover_metrics.hpp"
#include "cli/inspect/heartbeat_watch.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/status_of.hpp"
#include "client/admin/job_inspector.hpp"
#include "dexlock/exit_status.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

constexpr DurationLimits kMetricsWatchLimits{std::chrono::milliseconds(0), std::chrono::hours(24)};

}  // namespace

int print_metrics(std::chrono::milliseconds watch) {
  const auto inspector = JobInspector::open({.majority_is_enough = true});
  if (!inspector) {
    return failed_by(inspector.error());
  }
  (*inspector)->detect_silent_packages();
  const ServersStatus servers = (*inspector)->servers();
  auto locks = (*inspector)->locks("*");
  if (locks && watch.count() > 0) {
    const auto deadline = std::chrono::steady_clock::now() + watch;
    for (const LockStatus& lock : locks->locks) {
      static_cast<void>(watch_heartbeats(**inspector, lock, deadline));
    }
    // One holder may have used up all of the time, while others have lapsed.
    locks = (*inspector)->locks("*");
  }
  if (!locks) {
    return failed_by(locks.error());
  }
  const JobStates jobs(locks->locks, (*inspector)->job_facts(), wall_time());
  return print(failover_metrics(servers, locks->locks, jobs));
}

int metrics_command(std::span<const std::string> words) {
  CLI::App app(
      "Prints Prometheus metrics for jobs, locks, lock servers and failover packages, even if no "
      "majority of the servers is reachable. It detects a crashed job by comparing heartbeats with "
      "those that an earlier call saved on this host.",
      "dex-lock metrics");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # write metrics for the node_exporter textfile collector
  dex-lock metrics > dexlock.new && mv dexlock.new dexlock.prom
  # detect crashes from a new container, which has no saved heartbeats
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
