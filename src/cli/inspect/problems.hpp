// Decides what is wrong with jobs, failover packages and lock servers, and how serious it is.
// `check`, the metrics and the dashboard only present these problems, so they agree.
//
// Threads: pure functions. Names and texts may contain any bytes.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/inspect/site_reading.hpp"

namespace dexlock {

struct SiteProblem {
  enum class Subject { job, package, server };
  // The most serious one comes first. A notice is shown, but raises no alert.
  enum class Severity { critical, unknown, warning, notice };

  Subject subject = Subject::job;
  std::string name;  // This is empty for a problem of the lock servers as a whole.
  std::string kind;  // Scripts read these words, which docs/reference/problems.md lists.
  Severity severity = Severity::notice;
  std::string text;

  [[nodiscard]] bool is_alert() const { return severity != Severity::notice; }
  [[nodiscard]] std::string_view subject_word() const;
  [[nodiscard]] std::string_view severity_word() const;
};
using SiteProblems = std::vector<SiteProblem>;

// These two return the most serious problem first.
[[nodiscard]] SiteProblems problems_of_job(const LockStatus& lock, const JobState& job,
                                           WallTime now);
[[nodiscard]] SiteProblems problems_of_package(const PackageView& package,
                                               const std::vector<LockStatus>& locks);
[[nodiscard]] SiteProblems problems_of_servers(const SiteReading& site);

// Returns all of the above, ordered by severity.
[[nodiscard]] SiteProblems site_problems(const SiteReading& site);

// Returns the name of the package if `name` is the main lock of one.
[[nodiscard]] std::optional<std::string> package_of_lock(const std::string& name);

[[nodiscard]] std::string site_problems_json(const SiteProblems& problems);

}  // namespace dexlock
