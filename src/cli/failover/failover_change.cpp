#include "cli/failover/failover_change.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <signal.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/try.hpp"
#include "cli/inspect/site_reading.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/failover_text.hpp"
#include "client/api/server_condition.hpp"
#include "failover/control_change.hpp"
#include "failover/package_places.hpp"
#include "failover/rules/is_host.hpp"
#include "failover/supervisor_lock.hpp"

namespace dexlock {
namespace {

using Clock = std::chrono::steady_clock;

// A supervisor gives a sign of life each second.
constexpr std::chrono::milliseconds kConfirmLimit{2'000};
constexpr std::chrono::milliseconds kConfirmPause{100};
// A supervisor that has just begun, or is at the end of another move, is ready by then.
constexpr std::chrono::milliseconds kTakerLimit{3'000};

// The supervisor on this host looks at once.
void poke(const std::string& package) {
  const auto directory = package_directory(package);
  const int pid = directory ? supervisor_in(*directory) : 0;
  if (pid > 0) {
    ::kill(pid, SIGUSR2);
  }
}

Result<void> change(const std::string& package,
                    const std::function<void(ControlRecord&)>& changes) {
  const auto changed = change_control(package, changes);
  if (!changed) {
    return std::unexpected(changed.error());
  }
  poke(package);
  return {};
}

// `package`: empty for all.
Result<SiteReading> look(const std::string& package, SiteQuery query) {
  TRY_ASSIGN(const auto inspector,
             JobInspector::open({.majority_is_enough = true}, std::nullopt, true));
  query.pattern = lock_of(package) + '*';
  TRY_ASSIGN(auto site, read_site(*inspector, query));
  site.doubt += site.doubt.empty() ? "" : site.errors();
  if (site.doubt.empty() && !package.empty()) {
    site.doubt = why_control_is_unknown(site.locks.locks, package);
  }
  std::erase_if(site.packages,
                [&](const auto& view) { return !package.empty() && view.first != package; });
  return site;
}

// The exact name of the host that `named` means, which may have other letter case and a domain; or
// `named`, if there is no such host, or more than one.
std::string host_called(const PackageView& view, const std::string& named) {
  const auto fits = [&](const HostView& host) { return is_host(named, host.name); };
  const auto found = std::ranges::find_if(view.hosts, fits);
  const bool is_plain = view.host(named) == nullptr && std::ranges::count_if(view.hosts, fits) == 1;
  return is_plain ? found->name : named;
}

std::string supervised_text(const PackageView& view) {
  std::string text;
  for (const HostView& host : view.hosts) {
    if (host.alive) {
      text += (text.empty() ? "; supervisors are running on " : ", ") + host.name;
    }
  }
  return text;
}

// It is active, and would stay where it is: no host that it is to move to takes it now. `to`: empty
// for any other one.
bool would_stay(const PackageView& view, const std::string& to) {
  const HostView* active = view.active();
  return active != nullptr && active->name != to &&
         std::ranges::none_of(view.hosts, [&](const HostView& host) {
           return (to.empty() || host.name == to) && host.can_take();
         });
}

}  // namespace

Result<SiteReading> watch_packages(const std::string& package, bool is_report) {
  // A host that only wall clocks declare dead can still prove them wrong.
  const auto awaits_heartbeat = [&](const SiteReading& site) {
    return std::ranges::any_of(site.packages, [&](const auto& view) {
      return (package.empty() || view.first == package) &&
             std::ranges::any_of(view.second.hosts, [&](const HostView& host) {
               return !host.confirmed && !host.is_blocked &&
                      site.undecided.contains(report_of(view.first, host.name));
             });
    });
  };
  return look(package, {.is_report = is_report,
                        .awaits_heartbeat = awaits_heartbeat,
                        .watch_time = kConfirmLimit,
                        .watch_until = Clock::now() + 2 * kConfirmLimit});
}

Result<PackageView> look_at_package(const std::string& package) {
  TRY_ASSIGN(auto site, look(package, {.is_report = false}));
  if (!site.doubt.empty()) {
    return fail(Errc::no_quorum, site.doubt);
  }
  PackageView view = site.packages[package];
  view.name = package;
  return view;
}

SiteReading survey_store(bool tests_servers) {
  const auto inspector = JobInspector::open({.majority_is_enough = true}, std::nullopt, true);
  if (!inspector) {
    return {.doubt = inspector.error().text};
  }
  SiteReading site = *read_site(**inspector, {.pattern = lock_of("*"), .is_report = false});
  if (tests_servers && site.doubt.empty()) {
    site.servers = (*inspector)->servers();
  }
  return site;
}

Result<void> want_running(const std::string& package, Running running) {
  return change(package,
                [running](ControlRecord& control) { control.run = running == Running::yes; });
}

Result<void> want_maintenance(const std::string& package, Maintenance maintenance) {
  return change(package, [maintenance](ControlRecord& control) {
    control.maintenance = maintenance == Maintenance::on;
  });
}

Result<std::optional<Move>> want_moved(const std::string& package, const std::string& named) {
  const auto until = Clock::now() + kTakerLimit;
  auto view = look_at_package(package);
  while (view && would_stay(*view, host_called(*view, named)) && Clock::now() < until) {
    ::poll(nullptr, 0, static_cast<int>(kConfirmPause.count()));
    view = look_at_package(package);
  }
  if (!view) {
    return std::unexpected(view.error());
  }
  if (view->wait) {
    return fail(Errc::held_by_other, "not moved: " + view->obstacles.back());
  }
  const std::string to = host_called(*view, named);
  const HostView* active = view->active();
  const std::string from = active == nullptr ? "" : active->name;
  const HostView* target = view->host(to);
  if (!to.empty() && (target == nullptr || !target->alive)) {
    return fail(Errc::held_by_other,
                fmt::format("not moved: no supervisor for {} is running on {}{}", package, to,
                            supervised_text(*view)));
  }
  if (to.empty() && active == nullptr) {
    return fail(Errc::held_by_other,
                fmt::format("not moved: {} is not active on any host", package));
  }
  if (!to.empty() && to == from) {
    return std::nullopt;
  }
  if (would_stay(*view, to)) {
    return fail(
        Errc::held_by_other,
        fmt::format(
            "not moved: {} {} take over {} right now: {}", to.empty() ? "no other host" : to,
            to.empty() ? "can" : "cannot", package,
            view->control.maintenance ? "the package is in maintenance mode" : hosts_text(*view)));
  }
  const auto changed = change(package, [&](ControlRecord& control) {
    ++control.move;
    control.to = to;
    control.from = from;
  });
  if (!changed) {
    return std::unexpected(changed.error());
  }
  if (target != nullptr && !target->report.error.empty()) {
    complain("warning: " + to + " reports: " + target->report.error);
  }
  return Move{.from = from, .to = to};
}

Result<void> forget_package(const std::string& package) {
  auto sight = watch_packages(package, /*is_report=*/false);
  if (!sight || !sight->doubt.empty()) {
    return sight ? fail(Errc::no_quorum, sight->doubt) : std::unexpected(sight.error());
  }
  const PackageView& view = sight->packages[package];
  const bool is_supervised = std::ranges::any_of(view.hosts, &HostView::confirmed);
  if (!is_supervised && view.token != 0) {
    return fail(Errc::held_by_other,
                package + " may still be running without a supervisor: " + hosts_text(view));
  }
  const auto here = packages_here();
  if (!is_supervised && std::ranges::find(here, package) != here.end()) {
    return fail(Errc::held_by_other,
                fmt::format("{} is still configured on this host: remove failover/{} and "
                            "failover/{}.conf from the configuration of all hosts first",
                            package, package, package));
  }
  std::size_t forgotten = 0;
  for (const HostView& host : view.hosts) {
    if (host.confirmed || host.guarded) {
      continue;
    }
    const auto done = clear_stored_value(report_of(package, host.name));
    if (!done && done.error().code != Errc::held_by_other) {
      return done;
    }
    if (done) {
      ++forgotten;
    }
  }
  // "Stopped" holds until somebody says "start", also for hosts that are switched off now.
  const bool is_stopped = !view.control.run || view.control.maintenance;
  if (forgotten == view.hosts.size() && !is_stopped) {
    return clear_stored_value(control_of(package));
  }
  return forgotten > 0
             ? Result<void>()
             : fail(Errc::held_by_other, "nothing to forget: a supervisor for " + package +
                                             " is running on every host: " + hosts_text(view));
}

}  // namespace dexlock
