// One thing that a package consists of, and the commands that start it, stop it and look at it: a
// script, an OCF resource agent (OCF Resource Agent API 1.1, sections 3 and 4) or a systemd unit.
//
// Threads: plain values, pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/instant.hpp"
#include "dexlock/error.hpp"
#include "failover/rules/package_state.hpp"

namespace dexlock {

enum class ResourceKind : std::uint8_t { script, agent, unit };

// How long its commands may take, and how often it is looked at.
struct ResourceTimes {
  Nanoseconds start{};
  Nanoseconds stop{};
  Nanoseconds status{};
  Nanoseconds interval{};  // between two looks

  friend bool operator==(const ResourceTimes&, const ResourceTimes&) = default;
};

struct Resource {
  ResourceKind kind{};
  std::string name;  // a path; PROVIDER/TYPE of ocf:PROVIDER:TYPE; a unit
  std::map<std::string, std::string> values{};  // of an agent: its parameters
  int nth = 1;                                  // of the package's agents of its type
  ResourceTimes times{};

  friend bool operator==(const Resource&, const Resource&) = default;
};

// A probe is a look at what may never have run here. The last two are for agents.
enum class Verb : std::uint8_t { start, stop, status, probe, metadata, validate };

// One command of a package.
struct PackageStep {
  std::string label;  // for people: what it does to what
  std::vector<std::string> words;
  std::vector<std::string> settings;  // NAME=VALUE, on top of the environment
  Nanoseconds limit{};                // it is killed then
  // Of a stop: the status with which a look ends while there is nothing to stop, if it is not the
  // usual one.
  std::optional<int> idle{};
};

// How a step has ended.
struct StepEnd {
  bool timed_out = false;
  int status = 0;      // as a shell has it: 128 and more for signals
  std::string output;  // the last of what it said, on both streams
};

[[nodiscard]] PackageStep step_of(const Resource& resource, Verb verb, const std::string& package,
                                  const std::string& ocf_root, Nanoseconds limit);

[[nodiscard]] Health health_of(ResourceKind kind, const StepEnd& end);

// What tells after a stop that has failed whether there was anything to stop: the look that goes
// with that step.
struct LookAfter {
  ResourceKind kind{};
  PackageStep step;
};
[[nodiscard]] LookAfter look_after(const PackageStep& stop);
// What this look, which has ended so, says.
[[nodiscard]] Health health_after(const PackageStep& stop, const StepEnd& end);
// The systemd units that these steps are about.
[[nodiscard]] std::set<std::string> units_in(const std::vector<PackageStep>& steps);

// For people, of a step that has not said what it should: why, in one line.
[[nodiscard]] std::string trouble_of(const StepEnd& end);

// "ocf:PROVIDER:TYPE NAME=VALUE ...": a value may stand in double quotes. bad_config.
[[nodiscard]] Result<Resource> parse_agent(std::string_view text);

}  // namespace dexlock
