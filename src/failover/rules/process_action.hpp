// What the rules of a guard ask a driver to do with the processes of a package.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <expected>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "failover/rules/resource.hpp"

namespace dexlock {

struct ProcessAction {
  // Starts a command, and kills it when its limit has passed. The driver reports how it ended.
  // Only one command runs at a time.
  struct Run {
    PackageStep step;
    std::vector<std::string> environment;  // Each entry is NAME=VALUE.
    // If this is set, the new process checks the boot clock itself and does not execute the
    // command at or after this time. The command also dies with the guard.
    std::optional<Nanoseconds> not_after{};
    // The driver logs what the command's background processes print after it has exited.
    bool logs_later_output = false;
  };
  // Sends SIGKILL once, and reports nothing.
  struct Kill {
    bool includes_tree = false;   // The tree has everything that the package's commands started.
    std::set<std::string> units;  // These are systemd units.
  };
  // Sends SIGKILL to the tree and these units. The driver reports a SweepResult immediately.
  struct Sweep {
    std::set<std::string> units;
  };

  using Any = std::variant<Run, Kill, Sweep>;
};

// The error explains why a process may remain. Success means that a complete search found none.
using SweepResult = std::expected<void, std::string>;

// A sweep is repeated this often until it finds no process.
inline constexpr std::chrono::milliseconds kSweepInterval{5};
// A process that survives SIGKILL for this long is not expected to exit.
inline constexpr std::chrono::seconds kSweepLimit{5};

}  // namespace dexlock
