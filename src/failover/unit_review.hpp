// Works out from systemd's dependencies what it takes to keep a package's units off a standby host:
// which other units must be stopped with them, and what could start them without the lock.
//
// Threads: one. Runs no command itself.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "failover/rules/resource.hpp"

namespace dexlock {

class UnitFacts;

// The units that are stopped, awaited and killed together with one unit of a package.
struct AttachedUnits {
  std::vector<std::string> triggers;  // These are stopped first, so they cannot start it again.
  std::vector<std::string> parts;

  friend bool operator==(const AttachedUnits&, const AttachedUnits&) = default;
};

struct UnitReview {
  std::map<std::string, AttachedUnits> attached;  // The key is a name from the package file.
  // Each of these lets the package run on two hosts, so a supervisor refuses to start.
  std::vector<std::string> hazards;
  // The package would not work as intended, but it would not run on two hosts.
  std::vector<std::string> problems;
  std::vector<std::string> notes;
  bool complete = true;  // False if systemd could not be queried.

  friend bool operator==(const UnitReview&, const UnitReview&) = default;
};

// The result is valid only if `facts` is complete afterwards. Otherwise fetch the missing units
// and call this again.
[[nodiscard]] UnitReview review_units(const std::vector<Resource>& resources, UnitFacts& facts);

}  // namespace dexlock
