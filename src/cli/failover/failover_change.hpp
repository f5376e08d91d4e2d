// What operators want of packages, asked for on the command line or on the dashboard.
//
// Threads: any; each call opens connections of its own, and blocks until it is done or its limit
// has passed.
#pragma once

#include <optional>
#include <string>

#include "cli/failover/store_check.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

enum class Running { no, yes };
enum class Maintenance { off, on };

// Looks again for a moment, until all hosts that seem to be there have given a sign of life. Where
// a lock server is slow, only once. SiteQuery explains `is_report`.
[[nodiscard]] Result<SiteReading> watch_packages(const std::string& package, bool is_report);
[[nodiscard]] Result<PackageView> look_at_package(const std::string& package);
// Reads the locks of all packages. The write test needs a majority. Any error is in `doubt`.
[[nodiscard]] SiteReading survey_store(bool tests_servers = true);

// Stored for all hosts; what comes of it is seen by looking. Errors: those of change_control().
[[nodiscard]] Result<void> want_running(const std::string& package, Running running);
[[nodiscard]] Result<void> want_maintenance(const std::string& package, Maintenance maintenance);

struct Move {
  std::string from;
  std::string to;  // empty: any other host
};
// To a host, as people write its name; empty: to any other one. Nothing: it is there already.
// held_by_other: no host takes it now, also after a moment; or nobody has it.
[[nodiscard]] Result<std::optional<Move>> want_moved(const std::string& package,
                                                     const std::string& to);

// Takes hosts on which no supervisor of the package is out of what is shown, and if there is none
// at all, the package. held_by_other: there is none to take out, or the package may be up.
[[nodiscard]] Result<void> forget_package(const std::string& package);

}  // namespace dexlock
