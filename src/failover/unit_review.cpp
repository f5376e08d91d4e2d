#include "failover/unit_review.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <sstream>
#include <utility>

#include "failover/shutdown_plan.hpp"
#include "failover/unit_facts.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using UnitNames = std::set<std::string>;

// Parses a time as systemd prints it, such as "1min 30s". Returns nothing for "infinity".
std::optional<milliseconds> systemd_time(const std::string& text) {
  static const std::map<std::string, milliseconds, std::less<>> kUnits{
      {"ms", milliseconds(1)},          {"s", std::chrono::seconds(1)},
      {"min", std::chrono::minutes(1)}, {"h", std::chrono::hours(1)},
      {"d", std::chrono::days(1)},      {"w", std::chrono::weeks(1)}};
  std::istringstream words(text);
  milliseconds sum{};
  double count = 0;
  for (std::string unit; words >> count >> unit;) {
    const auto found = kUnits.find(unit);
    if (found == kUnits.end()) {
      return std::nullopt;
    }
    sum += std::chrono::duration_cast<milliseconds>(count * found->second);
  }
  return words.eof() && text != "infinity" ? std::optional(sum) : std::nullopt;
}

// Returns the units that systemd starts when it starts this one.
UnitNames pulled_in_by(const SystemdUnit& unit) {
  return unit.related({"Wants", "Requires", "BindsTo", "Upholds"});
}

// Returns the units that start this one, immediately or when something happens.
UnitNames starters_of(const SystemdUnit& unit) {
  return unit.related({"WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy",
                       "OnFailureOf", "OnSuccessOf"});
}

// Returns the units that belong to this one. systemd either stops them without waiting for them,
// or does not stop them at all.
UnitNames belonging_to(const SystemdUnit& unit) {
  return unit.related({"ConsistsOf", "BoundBy", "PropagatesStopTo", "Triggers", "TriggeredBy"});
}

// Only an address is known not to provide the device of a later mount.
bool is_address_agent(const Resource& resource) {
  return resource.name.starts_with("heartbeat/IPaddr") || resource.name == "heartbeat/IPv6addr";
}

class UnitReviewer {
 public:
  explicit UnitReviewer(UnitFacts& facts) : facts_(facts) {}

  UnitReview review(const std::vector<Resource>& resources, const std::string& supervisor) {
    std::vector<std::pair<const Resource*, const SystemdUnit*>> units;
    for (const Resource& resource : resources) {
      const bool is_unit = resource.kind == ResourceKind::unit;
      if (const SystemdUnit* unit = is_unit ? facts_.find(resource.name) : nullptr) {
        units.emplace_back(&resource, unit);
        listed_.insert(unit->id());
        runs_here_ = runs_here_ || unit->is_active();
      }
    }
    members_ = listed_;
    for (const auto& [resource, unit] : units) {
      attach(resource->name, *unit);
    }
    for (const auto& [resource, unit] : units) {
      check_settings(*resource, *unit);
      add_needed_files(*unit, std::all_of(resources.data(), resource, is_address_agent));
      check_starters(*unit);
      if (unit->is_wrapper()) {
        check_wrapper(*unit);
      }
      if (unit->is_trigger()) {
        for (const SystemdUnit* started : find_all(unit->related({"Triggers"}))) {
          check_starters(*started);
        }
      }
    }
    if (!supervisor.empty()) {
      plan_shutdown(supervisor);
    }
    return std::move(review_);
  }

 private:
  std::vector<const SystemdUnit*> find_all(const UnitNames& names) {
    std::vector<const SystemdUnit*> units;
    for (const std::string& name : names) {
      if (const SystemdUnit* unit = facts_.find(name)) {
        units.push_back(unit);
      }
    }
    return units;
  }

  // Visits each unit that can be reached from `first` once, the nearest first. `visit` gets a unit
  // and the unit that it was reached from, and returns the units to continue with.
  void walk(const SystemdUnit& first, const UnitNames& next,
            const std::function<UnitNames(const SystemdUnit&, const SystemdUnit&)>& visit) {
    UnitNames seen{first.id()};
    std::vector<std::pair<const SystemdUnit*, UnitNames>> queue{{&first, next}};
    for (std::size_t at = 0; at < queue.size(); ++at) {
      const SystemdUnit* from = queue[at].first;
      for (const SystemdUnit* unit : find_all(queue[at].second)) {
        if (seen.insert(unit->id()).second) {
          queue.emplace_back(unit, visit(*unit, *from));
        }
      }
    }
  }

  void add_hazard(std::string text) {
    if (std::ranges::find(review_.hazards, text) == review_.hazards.end()) {
      review_.hazards.push_back(std::move(text));
    }
  }

  void add_obstacle(const std::string& text) {
    review_.problems.push_back(text);
    review_.obstacles.push_back(text);
  }

  // An earlier resource may provide a device or a program, but hardly one of the system's programs.
  void add_needed_files(const SystemdUnit& unit, bool is_independent) {
    const auto may_create_device = [](const std::string& name) {
      return name.ends_with(".service") && !name.starts_with("systemd-fsck");
    };
    const std::string device = unit.get("What");
    if (is_independent && device.starts_with("/dev/") && !device.starts_with("/dev/mapper/") &&
        std::ranges::none_of(pulled_in_by(unit), may_create_device)) {
      review_.needed_files.push_back({unit.id(), device});
    }
    const std::string program = unit.program();
    const auto is_below = [&](const char* directory) { return program.starts_with(directory); };
    const bool is_system =
        std::ranges::any_of(std::array{"/usr/bin/", "/usr/sbin/", "/bin/", "/sbin/"}, is_below);
    if (is_system) {
      review_.needed_files.push_back({unit.id(), program});
    }
  }

  void plan_shutdown(const std::string& supervisor) {
    UnitNames earlier = units_stopped_before(supervisor, facts_);
    // That lacks units that are not loaded, and the targets until the supervisor is enabled.
    earlier.insert({supervisor, "multi-user.target", "graphical.target"});
    const auto is_earlier = [&](const std::string& name) { return earlier.contains(name); };
    for (std::size_t known = 0; std::exchange(known, earlier.size()) != earlier.size();) {
      for (const SystemdUnit* member : find_all(members_)) {
        if (std::ranges::any_of(member->related({"After"}), is_earlier)) {
          earlier.insert(member->id());
        }
      }
    }
    review_.held.supervisor = supervisor;
    for (const std::string& name : members_) {
      if (!earlier.contains(name)) {
        review_.held.units.insert(name);
      } else if (members_.size() > 1) {
        review_.notes.push_back(fmt::format(
            "a reboot stops {0} before the rest of the package, because it is ordered after {1}; "
            "remove After=multi-user.target or a similar line from {0}",
            name, supervisor));
      }
    }
  }

  void attach(const std::string& name, const SystemdUnit& owner) {
    AttachedUnits attached;
    check_connections(owner);
    walk(owner, belonging_to(owner), [&](const SystemdUnit& unit, const SystemdUnit&) {
      if (unit.get("LoadState") != "loaded" || unit.get("RefuseManualStop") == "yes" ||
          unit.id().ends_with(".device")) {
        return UnitNames{};
      }
      // A listed unit keeps its own place in the order, unless it is a trigger.
      const bool listed = listed_.contains(unit.id());
      if (unit.is_trigger()) {
        attached.triggers.push_back(unit.id());
      } else if (!listed) {
        attached.parts.push_back(unit.id());
      }
      members_.insert(unit.id());
      check_connections(unit);
      return listed ? UnitNames{} : belonging_to(unit);
    });
    // The package may also start a trigger that starts it again indirectly, as a backup timer does.
    walk(owner, starters_of(owner), [&](const SystemdUnit& unit, const SystemdUnit&) {
      const UnitNames starters = starters_of(unit);
      const auto is_member = [&](const std::string& id) { return members_.contains(id); };
      if (unit.is_trigger() && !is_member(unit.id()) && std::ranges::any_of(starters, is_member)) {
        attached.triggers.push_back(unit.id());
        members_.insert(unit.id());
      }
      return unit.is_target() && !is_member(unit.id()) ? UnitNames{} : starters;
    });
    review_.attached[name] = std::move(attached);
  }

  void check_connections(const SystemdUnit& unit) {
    if (unit.get("Accept") == "yes") {
      add_hazard(fmt::format(
          "{} starts a service for each connection (Accept=yes), and stopping the socket does not "
          "stop those services: use a script that stops them as well",
          unit.id()));
    }
  }

  void check_settings(const Resource& resource, const SystemdUnit& unit) {
    const std::string& name = resource.name;
    if (unit.get("LoadState") == "not-found") {
      add_obstacle("unit " + name + " does not exist on this host; install it");
      return;
    }
    if (unit.get("LoadState") == "masked") {
      add_obstacle(name + " is masked and cannot start; run systemctl unmask " + name);
      return;
    }
    if (unit.get("LoadState") == "bad-setting" || unit.get("LoadState") == "error") {
      add_obstacle(name + " has an invalid unit file; see systemctl status " + name);
      return;
    }
    if (unit.get("RefuseManualStop") == "yes") {
      add_hazard(name + " cannot be stopped (RefuseManualStop=yes): remove that setting");
    }
    if (const std::string bus = unit.get("BusName"); !bus.empty()) {
      review_.notes.push_back(fmt::format(
          "if a D-Bus service file exists for {}, a client can start {} on a standby host: remove "
          "that file",
          bus, name));
    }
    const auto room = std::chrono::ceil<milliseconds>(resource.times.stop);
    const std::string own = unit.get("TimeoutStopUSec");
    if (const auto needs = systemd_time(own); !own.empty() && (!needs || *needs > room)) {
      review_.notes.push_back(
          fmt::format("{} may take {} to stop (TimeoutStopSec), but dex-lock kills it after {}, or "
                      "earlier if the lock is lost; increase stop_timeout if it needs more time",
                      name, needs ? duration_text(*needs) : "unlimited time", duration_text(room)));
    }
  }

  // A unit can also be enabled just to follow another unit of the package, which is harmless.
  [[nodiscard]] bool is_enabled_at_boot(const SystemdUnit& unit) const {
    const UnitNames wanting = unit.related({"WantedBy", "RequiredBy", "UpheldBy"});
    const auto is_outside_target = [&](const std::string& name) {
      return name.ends_with(".target") && !members_.contains(name);
    };
    return unit.get("UnitFileState") == "enabled" &&
           (wanting.empty() ? listed_.contains(unit.id())
                            : std::ranges::any_of(wanting, is_outside_target));
  }

  // Reports everything that can start `work` on a host that does not hold the lock.
  void check_starters(const SystemdUnit& work) {
    const std::string name = work.id();
    if (is_enabled_at_boot(work)) {
      add_hazard(name +
                 " starts at boot even if another host holds the lock; run systemctl disable " +
                 name);
      return;
    }
    walk(work, starters_of(work), [&](const SystemdUnit& unit, const SystemdUnit& started) {
      const std::string id = unit.id();
      const bool is_member = members_.contains(id);
      if (listed_.contains(id)) {
        return UnitNames{};  // This unit is checked separately.
      }
      if (is_enabled_at_boot(unit)) {
        add_hazard(
            fmt::format("{0} is enabled and starts {1} on hosts that do not hold the lock; run "
                        "systemctl disable --now {0}",
                        id, name));
      } else if (unit.is_active() && unit.is_trigger() && !(is_member && runs_here_)) {
        add_hazard(
            fmt::format("{0} is active and can start {1} while this host does not hold the lock; "
                        "run systemctl stop {0}",
                        id, name));
      } else if (unit.is_active() && !is_member && (unit.is_target() || id.ends_with(".device"))) {
        add_hazard(fmt::format(
            "{0} starts {1}{2} on hosts that do not hold the lock: remove the dependency of {0} on "
            "{1}",
            id, started.id(), &started == &work ? "" : ", and with it " + name + ','));
      } else {
        return starters_of(unit);
      }
      return UnitNames{};
    });
  }

  // A wrapper stays active whatever happens to the services that do its work.
  void check_wrapper(const SystemdUnit& wrapper) {
    std::vector<std::string> unwatched;
    std::vector<std::string> unstopped;
    walk(wrapper, pulled_in_by(wrapper), [&](const SystemdUnit& unit, const SystemdUnit&) {
      const std::string id = unit.id();
      const bool is_member = members_.contains(id);
      if (listed_.contains(id)) {
        return UnitNames{};
      }
      if (unit.is_wrapper()) {
        // The system's own targets, such as network-online.target, are not part of any package.
        return is_member || unit.get("FragmentPath").starts_with("/etc/") ? pulled_in_by(unit)
                                                                          : UnitNames{};
      }
      if (is_member) {
        check_starters(unit);
      }
      if (unit.is_daemon() || (!is_member && unit.is_trigger())) {
        (is_member ? unwatched : unstopped).push_back("unit = " + id);
      }
      return UnitNames{};
    });
    if (!unstopped.empty()) {
      add_hazard(
          fmt::format("{} only starts other units, and stopping it leaves them running: add '{}' "
                      "to the package "
                      "file, or remove the dependency on a unit that should run on every host",
                      wrapper.id(), fmt::join(unstopped, "', '")));
    }
    if (!unwatched.empty()) {
      review_.problems.push_back(
          fmt::format("{} only starts other units, and stays active when they fail; add '{}' to "
                      "the package file",
                      wrapper.id(), fmt::join(unwatched, "', '")));
    }
  }

  UnitFacts& facts_;
  UnitReview review_;
  UnitNames listed_;   // The package file names these units.
  UnitNames members_;  // These are the listed units and the units attached to them.
  bool runs_here_ = false;
};

}  // namespace

UnitReview review_units(const std::vector<Resource>& resources, UnitFacts& facts,
                        const std::string& supervisor) {
  return UnitReviewer(facts).review(resources, supervisor);
}

}  // namespace dexlock
