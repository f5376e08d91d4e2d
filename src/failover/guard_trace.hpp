// What tells a guard, and all that it has started, from other processes, and what stops that: kept
// in a file of the package's directory for a supervisor that comes later. It may find the guard
// hung or gone, and the package's file changed. A guard that ends well takes it away.
//
// Threads: any.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "dexlock/error.hpp"
#include "failover/rules/resource.hpp"
#include "os/platform/process_table.hpp"

namespace dexlock {

struct GuardTrace {
  std::string mark;   // PackageTree::mark()
  std::string group;  // PackageTree::group_path()
  std::vector<PackageStep> stop;
};

// Of a guard of this boot; a file that says so already is not written. io.
[[nodiscard]] Result<void> leave_trace(const std::filesystem::path& directory,
                                       const GuardTrace& trace);
// There is nothing left that would need it. `mark`: if it is of that guard, empty: of any.
void forget_trace(const std::filesystem::path& directory, const std::string& mark = "");
[[nodiscard]] std::optional<GuardTrace> read_trace(const std::filesystem::path& directory);

// What the guard has below it.
[[nodiscard]] std::vector<ProcessStat> processes_of(const GuardTrace& trace);
// SIGKILL to the guard, and waits until it is gone. False: it is there still.
[[nodiscard]] bool kill_guard(const GuardTrace& trace);

}  // namespace dexlock
