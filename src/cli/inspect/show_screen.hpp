// What dex-lock show prints on a terminal.
//
// Threads: a pure function, except that it reads the locale and the time zone.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/jobs/job_state.hpp"
#include "dexlock/inspection.hpp"

namespace dexlock {

struct LockReport {
  OneLockStatus reading;
  bool is_confirmed = false;  // A majority of the servers has returned the lock.
  std::optional<OwnHoldStatus> own{};
  JobFacts facts{};
  JobState job{};
  std::vector<HoldStatus> history{};
  WallTime now{};
};

[[nodiscard]] std::string show_screen(const LockReport& report);

}  // namespace dexlock
