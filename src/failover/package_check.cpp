#include "failover/package_check.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <ranges>
#include <set>

#include "failover/agent_metadata.hpp"
#include "failover/command_check.hpp"
#include "failover/package_places.hpp"
#include "failover/program_output.hpp"
#include "failover/rules/is_host.hpp"
#include "failover/rules/package_records.hpp"
#include "failover/standby_check.hpp"

namespace dexlock {
namespace {

// Asked once. Where nothing of it runs, it must say so.
void check_script(const PackageSettings& settings, const Resource& script, bool may_run,
                  PackageFindings& findings) {
  constexpr int kDown = 1;
  constexpr int kLsbDown = 3;
  PackageStep step = step_of(settings, script, Verb::status);
  step.settings = {"DEXLOCK_NAME=" + lock_of(settings.name), "DEXLOCK_TOKEN=0"};
  const StepEnd end = output_of(step, {});
  const std::string said = step.label + ' ' + trouble_of(end);
  if (may_run || (!end.timed_out && end.status == kDown)) {
    return;
  }
  if (end.timed_out) {
    findings.problems.push_back(said);
  } else if (end.status == 0) {
    findings.problems.push_back(
        said +
        ", which means that the service is running here, but no supervisor started it; stop the "
        "service, or fix the script to exit with 0 if it is running and 1 if not (a bash script "
        "must start with #!/bin/bash)");
  } else if (end.status == kLsbDown) {
    findings.notes.push_back(said + ", which is accepted as the LSB status for a stopped service");
  } else {
    findings.problems.push_back(
        said +
        ", which does not show whether the service is running; the script must exit with 0 if it "
        "is running and 1 if not (a bash script must start with #!/bin/bash)");
  }
}

// The packages that wait for each other, from `name` back to it; empty: none. Those that are not
// described here are followed no further.
std::vector<std::string> circle_of(const PackageSettings& settings) {
  std::set<std::string> seen;
  const auto follow = [&](const auto& self,
                          const PackageSettings& from) -> std::vector<std::string> {
    for (const auto* others : {&from.together, &from.after}) {
      for (const std::string& other : *others) {
        if (other == settings.name) {
          return {from.name, other};
        }
        const auto next =
            seen.insert(other).second ? std::optional(read_package(other)) : std::nullopt;
        if (auto way = next && *next ? self(self, **next) : std::vector<std::string>();
            !way.empty()) {
          way.insert(way.begin(), from.name);
          return way;
        }
      }
    }
    return {};
  };
  return follow(follow, settings);
}

// Returns the package and all packages that must run on its host, if they are configured here.
std::vector<PackageSettings> colocated_with(const PackageSettings& settings) {
  std::vector<PackageSettings> group{settings};
  std::set<std::string> seen{settings.name};
  for (std::size_t at = 0; at < group.size(); ++at) {
    const std::vector<std::string> others = group[at].together;
    for (const std::string& other : others) {
      if (!seen.insert(other).second) {
        continue;
      }
      group.push_back(read_package(other).value_or(PackageSettings{.name = other}));
    }
  }
  return group;
}

std::string why_apart_conflicts(const PackageSettings& settings) {
  const std::vector<PackageSettings> group = colocated_with(settings);
  for (const PackageSettings& member : group) {
    for (const std::string& other : member.apart) {
      if (std::ranges::find(group, other, &PackageSettings::name) != group.end()) {
        return fmt::format(
            "the package can never run, because 'together' puts {0} and {1} on the same host, but "
            "{0} has 'apart = {1}'; remove one of these settings",
            member.name, other);
      }
    }
  }
  return {};
}

void add_missing_dependencies(const PackageSettings& settings, const PackageViews& views,
                              std::vector<std::string>& problems) {
  const auto hosts_of = [&](const std::string& package) {
    const auto view = views.find(package);
    return view == views.end() ? std::vector<HostView>() : view->second.hosts;
  };
  const std::vector<std::string> here = packages_here();
  const auto is_here = [&](const std::string& package) {
    return std::ranges::find(here, package) != here.end();
  };
  for (const std::string& other : settings.after) {
    if (!is_here(other) && hosts_of(other).empty()) {
      problems.push_back(fmt::format(
          "the package cannot start, because it has 'after = {0}', but no host has reported a "
          "package {0}; correct the name, or start a supervisor for {0}",
          other));
    }
  }
  const std::vector<HostView> own_hosts = hosts_of(settings.name);
  for (const std::string& other : settings.together) {
    const std::vector<HostView> hosts = hosts_of(other);
    if (!is_here(other) && std::ranges::find_first_of(hosts, own_hosts, {}, &HostView::name,
                                                      &HostView::name) == hosts.end()) {
      problems.push_back(fmt::format(
          "the package cannot start, because it has 'together = {0}', but none of its hosts has a "
          "package {0}; correct the name, or install {0} on the same hosts",
          other));
    }
  }
}

void check_others(const PackageSettings& settings, const PackageView& view, const std::string& host,
                  PackageFindings& findings) {
  for (const HostView& other : view.hosts) {
    if (other.name != host && other.alive && other.report.digest != digest_of(settings)) {
      findings.problems.push_back("its settings or scripts differ from those on " + other.name);
    }
    // Even this host's supervisor may have another user and PATH than this command.
    if (other.alive && !other.report.error.empty()) {
      findings.notes.push_back("the supervisor on " + other.name +
                               " reports: " + other.report.error);
    }
  }
  for (const std::string& preferred : settings.prefer) {
    const auto is_it = [&](const HostView& other) { return is_host(preferred, other.name); };
    if (!is_host(preferred, host) && std::ranges::none_of(view.hosts, is_it)) {
      findings.notes.push_back("prefer: no supervisor for this package has been seen on " +
                               preferred);
    }
  }
}

}  // namespace

std::vector<std::string> unmet_dependencies(const PackageSettings& settings,
                                            const PackageViews* views) {
  std::vector<std::string> problems;
  if (const auto circle = circle_of(settings); !circle.empty()) {
    problems.push_back(fmt::format(
        "the package can never start, because its 'together' and 'after' settings form a cycle: "
        "{}; remove one of these settings",
        fmt::join(circle, " needs ")));
  }
  if (std::string why = why_apart_conflicts(settings); !why.empty()) {
    problems.push_back(std::move(why));
  }
  if (views != nullptr) {
    add_missing_dependencies(settings, *views, problems);
  }
  return problems;
}

PackageFindings check_package(const PackageSettings& settings, const PackageViews* views,
                              const std::string& host) {
  PackageFindings findings{.problems = settings.units.hazards, .notes = settings.units.notes};
  findings.problems.insert(findings.problems.end(), settings.units.problems.begin(),
                           settings.units.problems.end());
  const PackageView* view = nullptr;
  if (views != nullptr && views->contains(settings.name)) {
    view = &views->at(settings.name);
  }
  const HostView* here = view == nullptr ? nullptr : view->host(host);
  const bool may_run =
      views == nullptr || (here != nullptr && (here->active() || here->is_blocked));
  for (const std::string& obstacle :
       {watchdog_obstacle(settings, may_run), file_obstacle(settings)}) {
    if (!obstacle.empty()) {
      findings.problems.push_back(obstacle);
    }
  }
  for (const std::string& agent : settings.promotable_agents) {
    findings.notes.push_back(promotion_warning(agent));
  }
  findings.warnings = command_warnings(settings);
  for (std::size_t index = 0; index < settings.resources.size(); ++index) {
    const Resource& resource = settings.resources[index];
    switch (resource.kind) {
      case ResourceKind::agent:
        if (const auto valid = validate(resource, settings.name, settings.ocf_root); !valid) {
          findings.problems.push_back(valid.error().text + validation_excuse(settings, index));
        }
        break;
      case ResourceKind::script:
        check_script(settings, resource, may_run, findings);
        break;
      case ResourceKind::unit:
        break;  // The units were reviewed when the settings were loaded.
    }
  }
  for (std::string& note : partly_checked_commands(settings)) {
    findings.notes.push_back(std::move(note));
  }
  for (std::string& problem : unmet_dependencies(settings, views)) {
    findings.problems.push_back(std::move(problem));
  }
  if (view != nullptr) {
    check_others(settings, *view, host, findings);
  }
  return findings;
}

}  // namespace dexlock
