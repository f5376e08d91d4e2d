#include "cli/failover/failover_metrics.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <ctime>
#include <functional>
#include <set>

#include "cli/failover/job_metrics.hpp"
#include "cli/inspect/problems.hpp"
#include "cli/text/shown_text.hpp"
#include "failover/rules/package_records.hpp"
#include "server/metrics_writer.hpp"

namespace dexlock {
namespace {

std::string label_text(std::string_view raw) { return shown_text(raw, true); }

// A job that takes a lock for each file would otherwise add two time series for every file.
constexpr std::size_t kFreeLocksExportedMax = 500;

// Returns the locks that are in use or scheduled, and the free locks that are used most.
std::vector<const LockStatus*> exported_locks(const std::vector<LockStatus>& locks,
                                              const JobStates& jobs) {
  std::vector<const LockStatus*> exported;
  std::vector<const LockStatus*> unused;
  const std::string packages = lock_of("");
  for (const LockStatus& lock : locks) {
    const bool is_in_use = lock.is_held() || !lock.waiters.empty() ||
                           lock.name.starts_with(packages) || jobs.of(lock).is_scheduled;
    (is_in_use ? exported : unused).push_back(&lock);
  }
  sort_by_rank(unused, jobs);
  unused.resize(std::min(unused.size(), kFreeLocksExportedMax));
  exported.insert(exported.end(), unused.begin(), unused.end());
  std::ranges::sort(exported, {}, &LockStatus::name);
  return exported;
}

class FailoverMetrics {
 public:
  explicit FailoverMetrics(const PackageViews& views) : views_(views) {}

  void write_packages() {
    of_packages("failover_wanted", "1 if the package is set to run, 0 if it is set to be stopped.",
                [](const PackageView& view) { return view.control.run ? 1 : 0; });
    of_packages("failover_maintenance", "1 while the package is in maintenance mode.",
                [](const PackageView& view) { return view.control.maintenance ? 1 : 0; });
    of_packages("failover_blocked",
                "1 while no host can acquire the package's lock, because it is frozen, reserved or "
                "migrated, or because of the wait after a database failover.",
                [](const PackageView& view) { return view.obstacles.empty() ? 0 : 1; });
    out_.begin("failover_state", MetricKind::gauge,
               "1 for the package's current state on the host. All states are 0 if the host has no "
               "supervisor.");
    each_host([this](const PackageView& view, const HostView& host) {
      for (std::size_t at = 0; at < kPackageStateNames.size(); ++at) {
        out_.sample("",
                    metric_labels({{"package", label_text(view.name)},
                                   {"host", label_text(host.name)},
                                   {"state", kPackageStateNames[at]}}),
                    host.alive && static_cast<std::size_t>(host.report.state) == at ? 1 : 0);
      }
    });
    const std::int64_t now = std::time(nullptr);
    of_hosts("failover_state_seconds",
             "Seconds since the state last changed, according to the host's clock.",
             [now](const PackageView&, const HostView& host) {
               return std::max<std::int64_t>(now - host.report.since, 0);
             });
    of_hosts("failover_failures",
             "Number of recent failures of the package on the host that have not expired.",
             [](const PackageView&, const HostView& host) { return host.report.failures; });
    of_hosts("failover_active", "1 if the package is active on the host.",
             [](const PackageView& view, const HostView& host) {
               return view.active() == &host ? 1 : 0;
             });
    of_hosts("failover_supervisor_alive",
             "1 while a supervisor for the package is running on the host.",
             [](const PackageView&, const HostView& host) { return host.alive ? 1 : 0; });
  }

  void write_servers(const ServersStatus& servers) {
    out_.single("majority", MetricKind::gauge,
                "1 if a majority of the lock servers is available, so that locks can be acquired.",
                servers.has_majority() ? 1 : 0);
    of_servers("server_reachable", "1 if the lock server is reachable.", servers,
               [](const ServerStatus& server) { return server.reachable ? 1 : 0; });
    of_servers("server_votes", "1 if the lock server is reachable and voting.", servers,
               [](const ServerStatus& server) { return server.votes ? 1 : 0; });
    out_.begin("server_answer_seconds", MetricKind::gauge,
               "Round-trip time of the latest ping, in seconds.");
    for (const ServerStatus& server : servers.servers) {
      if (server.answer) {
        out_.sample("", metric_labels({{"server", label_text(server.name)}}),
                    std::chrono::duration<double>(*server.answer).count());
      }
    }
  }

  void write_locks(const std::vector<LockStatus>& all, const JobStates& jobs) {
    const std::vector<const LockStatus*> locks = exported_locks(all, jobs);
    out_.single("locks_omitted", MetricKind::gauge,
                "Number of free locks that have no series of their own.",
                all.size() - locks.size());
    write_lock_gauge(out_, "lock_held", "1 if the lock is held and its lease has not expired.",
                     locks, [](const LockStatus* lock) {
                       return std::ranges::all_of(lock->holders, &HolderStatus::lapsed) ? 0 : 1;
                     });
    write_lock_gauge(out_, "lock_waiters", "Number of waiters in the lock's queue.", locks,
                     [](const LockStatus* lock) { return lock->waiter_count(); });
    write_reservation_metrics(out_, all);
    write_job_metrics(out_, all, jobs);
  }

  void write_problems(const SiteProblems& problems) {
    out_.begin("problem", MetricKind::gauge,
               "1 for each problem of a job, failover package or lock server that needs an alert.");
    std::set<std::string> series;  // A job can have two problems of one kind.
    for (const SiteProblem& problem : problems) {
      if (problem.is_alert()) {
        series.insert(metric_labels({{"subject", problem.subject_word()},
                                     {"name", label_text(problem.name)},
                                     {"kind", problem.kind},
                                     {"severity", problem.severity_word()}}));
      }
    }
    for (const std::string& labels : series) {
      out_.sample("", labels, 1);
    }
  }

  [[nodiscard]] std::string take() { return out_.take(); }

 private:
  void each_host(const std::function<void(const PackageView&, const HostView&)>& see) {
    for (const auto& [name, view] : views_) {
      for (const HostView& host : view.hosts) {
        see(view, host);
      }
    }
  }

  template <class Value>
  void of_packages(std::string_view name, std::string_view help, Value value) {
    out_.begin(name, MetricKind::gauge, help);
    for (const auto& [package, view] : views_) {
      out_.sample("", metric_labels({{"package", label_text(package)}}), value(view));
    }
  }

  template <class Value>
  void of_hosts(std::string_view name, std::string_view help, Value value) {
    out_.begin(name, MetricKind::gauge, help);
    each_host([&](const PackageView& view, const HostView& host) {
      out_.sample(
          "", metric_labels({{"package", label_text(view.name)}, {"host", label_text(host.name)}}),
          value(view, host));
    });
  }

  template <class Value>
  void of_servers(std::string_view name, std::string_view help, const ServersStatus& servers,
                  Value value) {
    out_.begin(name, MetricKind::gauge, help);
    for (const ServerStatus& server : servers.servers) {
      out_.sample("", metric_labels({{"server", label_text(server.name)}}), value(server));
    }
  }

  const PackageViews& views_;
  MetricsWriter out_;
};

}  // namespace

std::string failover_metrics(const SiteReading& site) {
  FailoverMetrics metrics(site.packages);
  metrics.write_packages();
  metrics.write_servers(site.servers);
  metrics.write_locks(site.locks.locks, site.jobs);
  metrics.write_problems(site_problems(site));
  return metrics.take();
}

}  // namespace dexlock
