// Checks scheduled jobs and failover packages for `check NAME` and `check --all`.
//
// Threads: one.
#pragma once

#include <chrono>
#include <string>

#include "cli/inspect/job_check.hpp"
#include "cli/jobs/job_state.hpp"
#include "client/admin/job_inspector.hpp"

namespace dexlock {

struct ScheduleCheckOptions {
  VerdictOptions verdicts;
  // If the result depends on whether a holder is alive, its heartbeats are watched until this time.
  std::chrono::steady_clock::time_point watch_until;
};

[[nodiscard]] JobCheck check_scheduled_job(JobInspector& inspector, const std::string& name,
                                           const ScheduleCheckOptions& options);
[[nodiscard]] JobCheck check_scheduled_jobs(JobInspector& inspector,
                                            const ScheduleCheckOptions& options);

}  // namespace dexlock
