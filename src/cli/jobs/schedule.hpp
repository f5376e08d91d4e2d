// A cron expression in a time zone, and the times at which it is due.
//
// When the clocks change, it follows Debian's cron. A job at a fixed time is due the first time
// that the clock reaches or passes that time. A job with * as its minute or hour is due whenever
// the clock shows a matching time.
//
// Threads: any. Only the functions that load a time zone read files.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/jobs/cron_expression.hpp"
#include "cli/jobs/time_zone.hpp"
#include "protocol/record/job_schedule.hpp"

namespace dexlock {

// A start counts for the coming due time if it is at most this early.
inline constexpr std::chrono::seconds kEarlyStartMax{30};
// A scheduler starts a job within this time of its due time.
inline constexpr std::chrono::minutes kPunctualStartMax{5};

// What one start of a scheduled job does.
struct DueRun {
  DueTime due;
  DueTime next;
  DueTime next_may_start;  // This is the earliest start that counts for `next`.
  // If this start replaces another schedule, the new one applies from this time.
  DueTime change_applies;
};

class Schedule {
 public:
  // Parses the argument of `run --schedule`. Both fail with bad_argument and the cause.
  [[nodiscard]] static Result<Schedule> parse(std::string_view text);
  [[nodiscard]] static Result<Schedule> load(const StoredSchedule& stored);

  [[nodiscard]] StoredSchedule stored(DueTime since) const { return {text_, zone_.name(), since}; }
  [[nodiscard]] const TimeZone& zone() const { return zone_; }
  // Returns true if parse() has found a prefix such as CRON_TZ=UTC.
  [[nodiscard]] bool names_zone() const { return names_zone_; }
  [[nodiscard]] Result<Schedule> in_zone(const std::string& zone) const {
    return load({.expression = text_, .zone = zone});
  }
  // Returns the times at which a CronJob with this expression starts.
  [[nodiscard]] Schedule in_kubernetes() const;
  // Returns true if both have the same fields, and their zones lead to the same coming due times.
  [[nodiscard]] bool is_equivalent_to(const Schedule& other, DueTime now) const;
  [[nodiscard]] bool is_equivalent_to(const StoredSchedule& stored, DueTime now) const {
    const auto other = load(stored);
    return other && is_equivalent_to(*other, now);
  }

  // If there is no due time within 41 years, these two return the end of that search.
  [[nodiscard]] DueTime next_after(DueTime moment) const;
  [[nodiscard]] DueTime latest_until(DueTime moment) const;  // This may be `moment` itself.
  [[nodiscard]] DueTime previous(DueTime due) const {
    return latest_until(due - std::chrono::seconds(1));
  }
  struct Count {
    std::size_t least;
    std::size_t most;
  };
  // Returns the due times up to `moment` in ascending order, back to the last one before `from`.
  [[nodiscard]] std::vector<DueTime> due_times_until(DueTime moment, DueTime from,
                                                     Count count) const;
  [[nodiscard]] DueRun run_starting_at(WallTime now) const;

  // Returns "Tue 03:07 CET". A moment that is six days or more from `now` gets its date too.
  [[nodiscard]] std::string moment_text(DueTime moment, DueTime now) const;

 private:
  Schedule(std::string text, const CronExpression& cron, TimeZone zone);

  [[nodiscard]] std::optional<DueTime> find(DueTime moment, std::chrono::days step) const;
  template <class Visit>
  void visit_due_times(std::chrono::local_days day, const Visit& visit) const;

  std::string text_;
  CronExpression cron_;
  TimeZone zone_;
  bool names_zone_ = false;
};

[[nodiscard]] inline DueTime whole_seconds(WallTime time) {
  return DueTime(std::chrono::floor<std::chrono::seconds>(time));
}

}  // namespace dexlock
