// The start of `run --schedule`. It compares the start with the lock's stored schedule, requests
// the lock for the due time that follows from both, and explains a start that is skipped.
//
// Threads: one.
#pragma once

#include <chrono>
#include <future>
#include <optional>
#include <stop_token>
#include <string>

#include "cli/jobs/schedule_plan.hpp"
#include "cli/run/run_options.hpp"
#include "cli/run/waiting.hpp"
#include "client/api/scheduled_jobs.hpp"

namespace dexlock {

class ScheduledStart {
 public:
  // This does nothing for a run without a schedule. The arguments must outlive this object.
  ScheduledStart(RunOptions& options, const CaughtSignals& signals);
  ~ScheduledStart() { stop_.request_stop(); }
  ScheduledStart(const ScheduledStart&) = delete;
  ScheduledStart& operator=(const ScheduledStart&) = delete;

  // Waits for the lock. Returns nothing if the stored time zone has changed the due time in the
  // options. Then ask --before about that time, and call this again.
  [[nodiscard]] std::optional<Acquired> acquire();

  // Returns the message for a start whose due time is already done, or nothing if the start was
  // on time and no user is watching. `done` says who has done the job.
  [[nodiscard]] std::optional<std::string> skip_message(const std::string& done) const;

 private:
  // Returns the signal that has ended the wait, if there was one.
  [[nodiscard]] std::optional<int> wait_for_plan(std::chrono::milliseconds limit);
  void adopt(const Result<ScheduleOutcome>& outcome);
  [[nodiscard]] Acquired wait_until_next_is_due();
  [[nodiscard]] Acquired judged(Acquired acquired) const;
  [[nodiscard]] std::optional<std::string> wrong_clock_message() const;

  RunOptions& options_;
  const CaughtSignals& signals_;
  const std::optional<std::chrono::milliseconds> given_wait_;
  std::optional<ScheduleRequest> request_;
  std::stop_source stop_;
  std::future<Result<ScheduleOutcome>> stored_;
  std::optional<Result<SchedulePlan>> plan_;  // This is set once the schedule has been read.
  std::optional<Error> read_error_;
  JobFacts facts_;  // The lock had these facts when the run started.
};

}  // namespace dexlock
