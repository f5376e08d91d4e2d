// Checks a package's `fence` and `on_event` commands without running them.
//
// Invariants:  a finding is only a warning, and never affects where or whether the package runs.
// Threads:     one.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "failover/children.hpp"
#include "failover/job.hpp"
#include "failover/package_settings.hpp"

namespace dexlock {

// Says why the commands may fail on this host. It waits for a child process.
[[nodiscard]] std::vector<std::string> command_warnings(const PackageSettings& settings);
// Returns a note for each command that can be checked only in part.
[[nodiscard]] std::vector<std::string> partly_checked_commands(const PackageSettings& settings);

// Repeats the check for a supervisor, and logs each new warning. It never blocks.
class CommandCheck {
 public:
  explicit CommandCheck(Children& children) : children_(children) {}

  // Call this about once a second.
  void advance(const PackageSettings& settings);
  // Call this when the settings change.
  void reset();

  [[nodiscard]] std::vector<int> fds() const;
  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  Children& children_;
  std::chrono::nanoseconds check_at_{};
  std::optional<Job> job_;
  std::vector<std::string> warnings_;
};

}  // namespace dexlock
