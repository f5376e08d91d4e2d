#include "failover/cluster_view.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "os/duration_text.hpp"

namespace dexlock {
namespace {

// The holder whose lease goes on, or null. A lock that nobody takes over stays held by a dead one.
const HolderStatus* live_holder(const LockStatus& lock) {
  const auto found = std::ranges::find(lock.holders, false, &HolderStatus::lapsed);
  return found == lock.holders.end() ? nullptr : &*found;
}

// Returns how long a client has to wait for a stand-in, or nothing if the lock has none.
std::optional<std::chrono::milliseconds> stand_in_wait(const LockStatus& lock) {
  const HolderStatus* holder = live_holder(lock);
  return holder != nullptr && holder->is_stand_in
             ? std::optional(holder->timeout + holder->stop_timeout)
             : std::nullopt;
}

HostView host_view(const std::string& name, const LockStatus& sight, const HostReport& report) {
  const bool is_blocked = stand_in_wait(sight).has_value();
  return {.name = name,
          .alive = live_holder(sight) != nullptr && !is_blocked,
          .report = report,
          .is_blocked = is_blocked};
}

}  // namespace

std::string why_control_is_unknown(const std::vector<LockStatus>& locks,
                                   const std::string& package) {
  const auto control = std::ranges::find(locks, control_of(package), &LockStatus::name);
  const auto stage =
      control == locks.end() ? MigrationStage::none : migration_stage(control->closed);
  if (stage == MigrationStage::arriving) {
    return "the package's settings (" + control->name +
           ") are still moving to these lock servers; let dex-lock migrate finish";
  }
  if (stage == MigrationStage::moved) {
    return "the package's settings (" + control->name + ") have " + control->closed +
           "; switch this host to the new configuration, or move that lock back";
  }
  return {};
}

std::vector<LockObstacle> lock_obstacles(const LockStatus& lock,
                                         const std::vector<std::string>& server_problems) {
  std::vector<LockObstacle> obstacles;
  const std::string start = "no host can start the package, because its lock ";
  if (is_frozen(lock.closed)) {
    obstacles.push_back(
        {fmt::format("{}is frozen ({}); run dex-lock unfreeze {}", start, lock.closed, lock.name)});
  } else if (migration_stage(lock.closed) == MigrationStage::moved) {
    obstacles.push_back(
        {fmt::format("{}has {}; switch the hosts to the new lock servers", start, lock.closed)});
  } else if (!lock.closed.empty()) {
    obstacles.push_back(
        {start + "is being migrated; let dex-lock migrate finish, or run it again"});
  }
  for (const LockReservation& reservation : lock.reservations) {
    obstacles.push_back({fmt::format("{}is {}; to end that, run dex-lock unreserve {} --force",
                                     start, reservation_text(reservation), lock.name)});
  }
  if (const auto wait = stand_in_wait(lock)) {
    std::string text = fmt::format(
        "the package cannot run, because its lock was lost in a database failover, a restore or a "
        "deletion; it can start again when a supervisor has waited up to {}",
        duration_text(*wait));
    for (const std::string& problem : server_problems) {
      text += " | " + problem;
    }
    obstacles.push_back({.text = std::move(text), .is_temporary = true});
  }
  return obstacles;
}

PackageViews package_views(const std::vector<LockStatus>& sights,
                           const std::vector<std::string>& server_problems) {
  PackageViews views;
  const std::string prefix = lock_of("");
  for (const LockStatus& sight : sights) {
    if (!sight.name.starts_with(prefix)) {
      continue;
    }
    const std::string rest = sight.name.substr(prefix.size());
    const std::string package = rest.substr(0, rest.find('/'));
    if (sight.name == lock_of(package) &&
        migration_stage(sight.closed) == MigrationStage::arriving) {
      views[package].is_arriving = true;
    }
    const std::string text = sight.value.value_or("");
    if (const HolderStatus* holder = live_holder(sight); sight.name == lock_of(package) && holder) {
      views[package].token = holder->token;
    } else if (const auto control = parse_control(text);
               sight.name == control_of(package) && control) {
      views[package].control = *control;
    } else if (const auto report = parse_report(text); report && host_in(sight.name, package)) {
      views[package].hosts.push_back(host_view(*host_in(sight.name, package), sight, *report));
    }
  }
  for (auto& [name, view] : views) {
    view.name = name;
    for (HostView& host : view.hosts) {
      host.guarded = view.token != 0 && host.report.token == view.token;
      if (host.is_blocked && !host.guarded && host.report.state != PackageState::standby) {
        host.report.state = PackageState::unknown;
      }
    }
    if (const auto lock = std::ranges::find(sights, lock_of(name), &LockStatus::name);
        lock != sights.end()) {
      view.wait = stand_in_wait(*lock);
      for (LockObstacle& obstacle : lock_obstacles(*lock, server_problems)) {
        view.obstacles.push_back(std::move(obstacle.text));
      }
    }
  }
  return views;
}

}  // namespace dexlock
