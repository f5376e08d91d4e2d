// Checks that a host without the package could start it.
//
// Threads: one.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "failover/children.hpp"
#include "failover/job.hpp"
#include "failover/package_settings.hpp"

namespace dexlock {

// Each of these returns an empty string, or says what is wrong and what to do.
[[nodiscard]] std::string watchdog_obstacle(const PackageSettings& settings, bool may_be_active);
[[nodiscard]] std::string file_obstacle(const PackageSettings& settings);
// Says why the agent with this index may fail its validation on a healthy standby, which makes the
// failure a warning. Returns an empty string if nothing starts before the agent.
[[nodiscard]] std::string validation_excuse(const PackageSettings& settings, std::size_t resource);

// Repeats all checks for a supervisor. It never blocks.
class StandbyCheck {
 public:
  explicit StandbyCheck(Children& children) : children_(children) {}

  // Call this about once a second, and when one of the descriptors is readable.
  void advance(const PackageSettings& settings);
  // Forgets all results. Call this when the settings change, and while the host is not on standby.
  void reset();

  // This is empty if the host appears able to start the package.
  [[nodiscard]] const std::string& obstacle() const { return obstacle_; }
  // Returns true if the guard would only release the lock again. With any other obstacle, a start
  // is still worth trying.
  [[nodiscard]] bool forbids_lock() const { return forbids_lock_; }
  [[nodiscard]] const std::map<std::size_t, std::string>& warnings() const { return warnings_; }
  [[nodiscard]] std::vector<int> fds() const;

 private:
  void validate_agents(const PackageSettings& settings);

  Children& children_;
  std::chrono::nanoseconds check_at_{};
  std::chrono::nanoseconds validate_at_{};
  std::size_t validated_ = 0;  // This is the index of the resource whose turn it is.
  std::optional<Job> validation_;
  std::string agent_obstacle_;
  std::map<std::size_t, std::string> warnings_;
  std::string obstacle_;
  bool forbids_lock_ = false;
};

}  // namespace dexlock
