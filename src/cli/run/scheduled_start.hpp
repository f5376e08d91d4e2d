// The start of `run --schedule`. It stores the schedule while the run waits for the lock, and
// explains a start that is skipped.
//
// Threads: one. Some warnings are printed from the library's thread.
#pragma once

#include <future>
#include <optional>
#include <stop_token>
#include <string>

#include "cli/run/run_options.hpp"
#include "client/api/scheduled_jobs.hpp"

namespace dexlock {

class ScheduledStart {
 public:
  // This does nothing for a run without a schedule. `options` must outlive this object.
  explicit ScheduledStart(const RunOptions& options);
  ~ScheduledStart();
  ScheduledStart(const ScheduledStart&) = delete;
  ScheduledStart& operator=(const ScheduledStart&) = delete;

  // Call this once the lock servers have answered the request for the lock. It waits briefly, and
  // warns if the schedule was refused. After a timeout, the attempts continue in the background.
  void wait();

  // Returns the message for a start whose due time is already done, or nothing if the start was
  // on time and no user is watching. `done` says who has done the job.
  [[nodiscard]] std::optional<std::string> skip_message(const std::string& done) const;

 private:
  [[nodiscard]] std::optional<std::string> wrong_clock_message() const;

  const RunOptions& options_;
  std::stop_source stop_;
  std::future<Result<ScheduleOutcome>> stored_;
  bool has_waited_ = false;
  JobFacts facts_;  // The lock had these facts when the run started.
};

}  // namespace dexlock
