#include "failover/standby_check.hpp"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "failover/package_places.hpp"
#include "failover/saying.hpp"
#include "failover/unit_query.hpp"
#include "os/platform/clock.hpp"
#include "os/process/watchdog.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kStandbyCheckPause{1};
constexpr std::chrono::seconds kValidationPause{30};
// The first validation waits, because most hosts acquire a free lock sooner than this.
constexpr std::chrono::seconds kFirstValidationPause{3};

// Such a package may get its devices and files from another package.
bool follows_other_packages(const PackageSettings& settings) {
  return !settings.together.empty() || !settings.after.empty();
}

}  // namespace

std::string watchdog_obstacle(const PackageSettings& settings, bool may_be_active) {
  if (settings.watchdog.empty()) {
    return {};
  }
  const auto ready = Watchdog::check_ready(
      settings.watchdog, stop_ladder({.lease = settings.timeout, .stop = settings.stop_timeout}),
      may_be_active);
  return ready ? "" : "watchdog " + ready.error().text;
}

std::string file_obstacle(const PackageSettings& settings) {
  if (const auto checked = check_programs(settings); !checked) {
    return checked.error().text;
  }
  for (const NeededFile& file : settings.units.needed_files) {
    std::error_code error;
    const bool may_appear = file.path.starts_with("/dev/") && follows_other_packages(settings);
    if (!may_appear && !std::filesystem::exists(file.path, error) && !error) {
      return file.unit + " needs " + file.path + ", which does not exist on this host; " +
             (file.path.starts_with("/dev/") ? "attach the disk" : "install it");
    }
  }
  return {};
}

std::string validation_excuse(const PackageSettings& settings, std::size_t resource) {
  return resource > 0 || follows_other_packages(settings)
             ? ", perhaps because it needs something that starts earlier"
             : "";
}

void StandbyCheck::advance(const PackageSettings& settings) {
  validate_agents(settings);
  if (boot_time() < check_at_) {
    return;
  }
  check_at_ = boot_time() + kStandbyCheckPause;
  std::string found = watchdog_obstacle(settings, false);
  forbids_lock_ = !found.empty();
  if (found.empty()) {
    found = settings.units.obstacles.empty() ? file_obstacle(settings)
                                             : settings.units.obstacles.front();
  }
  if (found.empty()) {
    found = agent_obstacle_;
  }
  if (std::exchange(obstacle_, found) != found) {
    say(settings.name + (found.empty() ? ": this host can take over again"
                                       : ": warning: this host cannot take over: " + found));
  }
}

void StandbyCheck::validate_agents(const PackageSettings& settings) {
  if (validate_at_.count() == 0) {
    validate_at_ = boot_time() + kFirstValidationPause;
  }
  if (boot_time() < validate_at_) {
    return;
  }
  for (; validated_ < settings.resources.size(); ++validated_) {
    const Resource& agent = settings.resources[validated_];
    if (agent.kind != ResourceKind::agent || !settings.validating_agents.contains(agent.name)) {
      continue;
    }
    if (!validation_) {
      validation_.emplace(step_of(settings, agent, Verb::validate), question_tree(),
                          std::vector<std::string>{}, children_);
    }
    const auto end = validation_->ended();
    if (!end) {
      return;
    }
    validation_.reset();
    const std::string excuse = validation_excuse(settings, validated_);
    const std::string error = agent.name + ": its validate-all action " + trouble_of(*end) + excuse;
    if (excuse.empty()) {
      agent_obstacle_ = end->status == 0 ? "" : error;
    } else if (end->status == 0) {
      warnings_.erase(validated_);
    } else if (warnings_.insert_or_assign(validated_, error).second) {
      say(settings.name + ": warning: " + error);
    }
  }
  validated_ = 0;
  validate_at_ = boot_time() + (agent_obstacle_.empty() ? kValidationPause : kFirstValidationPause);
}

void StandbyCheck::reset() {
  check_at_ = validate_at_ = {};
  validated_ = 0;
  validation_.reset();
  agent_obstacle_.clear();
  warnings_.clear();
  obstacle_.clear();
  forbids_lock_ = false;
}

std::vector<int> StandbyCheck::fds() const {
  return validation_ ? std::vector<int>{validation_->end_fd(), validation_->output_fd()}
                     : std::vector<int>{};
}

}  // namespace dexlock
