// What a package is and how it is to be treated, as its file says: lines of KEY = VALUE.
// docs/reference/failover.md explains each key.
//
// Invariants:  settings that exist keep the promise: a stop fits between the end of the lease and
//              the moment at which others may start.
// Threads:     plain values, pure functions.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"
#include "failover/rules/package_machine.hpp"
#include "failover/rules/placement.hpp"
#include "failover/rules/resource.hpp"
#include "failover/unit_review.hpp"

namespace dexlock {

// Which of the times stand in the file: what does is for all resources.
struct GivenTimes {
  bool pace = false;
  bool start = false;
  bool stop = false;
  bool status = false;

  friend bool operator==(const GivenTimes&, const GivenTimes&) = default;
};

struct PackageSettings {
  std::string name;
  std::vector<Resource> resources;  // in the order of their start
  std::chrono::milliseconds pace{5'000};
  std::chrono::milliseconds timeout{30'000};
  std::chrono::milliseconds stop_timeout{30'000};
  std::chrono::milliseconds start_timeout{60'000};
  std::chrono::milliseconds status_timeout{20'000};
  GivenTimes given;
  std::vector<std::string> prefer;  // hosts, the best first
  bool failback = false;
  int migration_threshold = 1;
  std::chrono::milliseconds failure_timeout{600'000};
  std::vector<std::string> together;  // packages: only on the host where those are active
  std::vector<std::string> apart;     // never on the host of these
  std::vector<std::string> after;     // only while these run
  std::string fence;                  // commands for /bin/sh
  std::string on_event;
  std::string watchdog;                   // its device
  std::string ocf_root = "/usr/lib/ocf";  // where agents are installed
  std::string scripts{};                  // a digest of what its scripts are
  UnitReview units{};                     // what systemd reports about its units on this host
  // These name the agents whose metadata lists the actions validate-all and promote.
  std::set<std::string> validating_agents{};
  std::set<std::string> promotable_agents{};

  friend bool operator==(const PackageSettings&, const PackageSettings&) = default;

  [[nodiscard]] MachineSettings machine() const;
  [[nodiscard]] PlacementSettings placement() const;
};

// A package's name: 1 to 64 of [A-Za-z0-9._-], not beginning with . or -. bad_argument.
[[nodiscard]] Result<void> check_package_name(std::string_view name);

// `text` of the file; `script`: the program that a package without any resource is. bad_config
// names the line.
[[nodiscard]] Result<PackageSettings> parse_package_settings(const std::string& name,
                                                             std::string_view text,
                                                             const std::string& script);

// The times of an agent, as it says they should be, where the file says nothing.
struct OwnTimes {
  std::optional<Nanoseconds> start;
  std::optional<Nanoseconds> stop;
  std::optional<Nanoseconds> status;
  std::optional<Nanoseconds> interval;
};

// Each resource's times; `own` has one for each. bad_config: a promise could not be kept by these.
[[nodiscard]] Result<void> set_times(PackageSettings& settings, const std::vector<OwnTimes>& own);

// The same on two hosts if and only if the settings and the scripts are, but for what only matters
// to one host.
[[nodiscard]] std::string digest_of(const PackageSettings& settings);
[[nodiscard]] std::string digest_of(std::string_view text);

// Returns true if both have the same scripts, agents and units, even if their times differ.
[[nodiscard]] bool has_same_resources(const PackageSettings& one, const PackageSettings& other);

// Returns the steps of a verb in order. A stop begins with the last resource, and also covers the
// units that are attached to a resource.
[[nodiscard]] std::vector<PackageStep> steps_of(const PackageSettings& settings, Verb verb);
[[nodiscard]] PackageStep step_of(const PackageSettings& settings, const Resource& resource,
                                  Verb verb);

}  // namespace dexlock
