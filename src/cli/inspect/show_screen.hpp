// What dex-lock show prints on a terminal.
//
// Threads: a pure function, except that it reads the locale and the time zone.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/inspect/problems.hpp"
#include "client/api/command_support.hpp"

namespace dexlock {

// This is a reading of one lock.
struct LockReport : SiteReading {
  std::optional<OwnHoldStatus> own{};
  std::vector<HoldStatus> history{};
  SiteProblems package_problems{};

  [[nodiscard]] const LockStatus& status() const { return locks.locks.front(); }
  [[nodiscard]] const JobFacts& facts() const { return jobs.facts_of(status()); }
};

[[nodiscard]] std::string show_screen(const LockReport& report);

}  // namespace dexlock
