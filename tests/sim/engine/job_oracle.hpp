// Decides what an hourly monitor must report about a job, and what it must not. It uses only the
// true times of the runs, and none of the product's code or stored data. A change of the
// schedule and --min-hold must not affect the reports, so it is not informed of them.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace dexlock::sim {

class JobOracle {
 public:
  using Time = std::chrono::sys_seconds;

  struct Run {
    std::optional<Time> due;  // A run by hand has none.
    Time start;
    Time end;
    bool has_succeeded = false;
    bool is_the_job = true;  // Other commands can take the same lock.
  };

  struct Report {
    Time at;
    bool is_late = false;
    bool is_unknown = false;  // The servers were down, or a clock was wrong.
    bool is_overlong = false;
    bool is_snoozed = false;
    bool is_moved = false;
    std::set<Time> missed{};
  };

  JobOracle(std::vector<Time> due, std::optional<std::chrono::seconds> grace)
      : due_(std::move(due)), grace_(grace) {}

  void add(const Run& run) {
    if (run.is_the_job) {
      runs_.push_back(run);
    }
  }
  void add(Report report) { reports_.push_back(std::move(report)); }
  void add_outage(Time from, Time to) { outages_.emplace_back(from, to); }
  void add_snooze(Time from, Time to) { snoozes_.emplace_back(from, to); }
  void add_move(Time away, Time back) { moves_.emplace_back(away, back); }

  // Returns the number of due times that the monitor had to report.
  std::size_t verify() {
    std::ranges::sort(runs_, {}, &Run::start);
    std::size_t missed = 0;
    for (std::size_t index = 0; deadline(index) + 3 * kHour < reports_.back().at; ++index) {
      if (!has_success_in_time(index, kMargin)) {
        ++missed;
        EXPECT_TRUE(was_reported(index) || was_snoozed(index))
            << "missed " << seconds_of(due_[index]);
      }
    }
    for (const Report& report : reports_) {
      SCOPED_TRACE(testing::Message() << "the report at " << seconds_of(report.at));
      EXPECT_EQ(report.is_snoozed, is_within(snoozes_, report.at));
      EXPECT_EQ(report.is_moved, is_within(moves_, report.at));
      verify_lateness(report);
      verify_warnings(report);
    }
    return missed;
  }

 private:
  // The clocks of healthy hosts differ, so nothing is certain this close to a limit.
  static constexpr std::chrono::seconds kMargin{40};
  static constexpr std::chrono::seconds kEarlyStart{70};
  static constexpr std::chrono::minutes kCrashNoticed{7};
  static constexpr std::chrono::hours kHour{1};
  static constexpr std::chrono::days kRunReach{70};  // No run is further from its due time.

  static auto seconds_of(Time time) -> Time::rep { return time.time_since_epoch().count(); }

  using Periods = std::vector<std::pair<Time, Time>>;
  static bool is_within(const Periods& periods, Time time) {
    return std::ranges::any_of(
        periods, [&](const auto& one) { return one.first <= time && time <= one.second; });
  }

  [[nodiscard]] Time deadline(std::size_t index) const {
    return grace_ ? due_[index] + *grace_ : std::min<Time>(due_[index] + kHour, due_[index + 1]);
  }
  [[nodiscard]] std::size_t first_due_after(Time time) const {
    return static_cast<std::size_t>(std::ranges::upper_bound(due_, time) - due_.begin());
  }
  template <class Test>
  [[nodiscard]] bool has_run_near(Time time, const Test& test) const {
    const auto reach = std::min<Time::duration>(kRunReach, 50 * (due_[1] - due_[0]));
    return std::any_of(std::ranges::lower_bound(runs_, time - reach, {}, &Run::start),
                       std::ranges::upper_bound(runs_, time + reach, {}, &Run::start), test);
  }

  // A positive margin gives the job the benefit of the doubt.
  [[nodiscard]] bool has_success_in_time(std::size_t index, std::chrono::seconds margin) const {
    const Time due = due_[index];
    const Time limit = deadline(index);
    return has_run_near(due, [&](const Run& run) {
      const bool is_own = run.due == due && run.start >= due - kEarlyStart;
      const bool is_in_grace =
          run.end >= due - margin && run.end <= limit + margin && run.due.value_or(due) < limit;
      return run.has_succeeded && (is_in_grace || (is_own && run.start <= limit + margin));
    });
  }

  [[nodiscard]] bool may_be_reported(std::size_t index) const {
    const auto is_own = [&](const Run& run) { return run.due == due_[index]; };
    const auto is_own_success = [&](const Run& run) {
      return is_own(run) && run.has_succeeded && run.start >= due_[index] - kEarlyStart;
    };
    // The success of an earlier run does not excuse a run that has failed.
    return !has_success_in_time(index, -kMargin) || (!grace_ && has_run_near(due_[index], is_own) &&
                                                     !has_run_near(due_[index], is_own_success));
  }

  // A snooze excuses the runs that were due before its end, and not reported before its start.
  [[nodiscard]] bool was_snoozed(std::size_t index) const {
    return std::ranges::any_of(snoozes_, [&](const auto& snooze) {
      return due_[index] < snooze.second && snooze.first <= deadline(index) + 3 * kHour;
    });
  }

  [[nodiscard]] bool was_reported(std::size_t index) const {
    const Time due = due_[index];
    Time from = due;
    // If a wrong clock has used up a due time, the monitor may report that in advance.
    static_cast<void>(has_run_near(due, [&](const Run& run) {
      from = run.due == due ? std::min(from, run.start) : from;
      return false;
    }));
    return std::any_of(
        std::ranges::lower_bound(reports_, from, {}, &Report::at),
        std::ranges::upper_bound(reports_, deadline(index) + 3 * kHour, {}, &Report::at),
        [&](const Report& report) { return report.missed.contains(due) || report.is_unknown; });
  }

  void verify_lateness(const Report& report) const {
    Time last_success = due_.front() - kHour;
    static_cast<void>(has_run_near(report.at, [&](const Run& run) {
      if (run.has_succeeded && run.end <= report.at) {
        last_success = std::max(
            {last_success, run.end, std::min(run.due.value_or(run.end), run.end + kEarlyStart)});
      }
      return false;
    }));
    const std::size_t open = first_due_after(last_success);
    const bool may_be_running = has_run_near(report.at, [&](const Run& run) {
      return run.start <= deadline(open) + kMargin && run.end + kCrashNoticed >= report.at;
    });
    if (report.at > deadline(may_be_running ? open + 1 : open) + kMargin) {
      EXPECT_TRUE(report.is_late || report.is_unknown);
    }
    if (report.is_late) {
      EXPECT_TRUE((deadline(open) < report.at + kMargin && may_be_reported(open)) ||
                  (deadline(open + 1) < report.at + kMargin && may_be_reported(open + 1)) ||
                  (open > 0 && may_be_reported(open - 1)));
    }
  }

  void verify_warnings(const Report& report) const {
    for (const Time due : report.missed) {
      const std::size_t index = first_due_after(due) - 1;
      EXPECT_TRUE(due_[index] == due && may_be_reported(index)) << seconds_of(due);
    }
    if (report.is_unknown && !report.is_moved) {
      const bool has_outage = is_within(outages_, report.at);
      EXPECT_TRUE(has_outage || has_run_near(report.at, [&](const Run& run) {
                    return run.start <= report.at && run.due > report.at;
                  }));
    }
    EXPECT_EQ(report.is_overlong, has_run_near(report.at, [&](const Run& run) {
                return run.start + 24 * kHour < report.at && report.at < run.end;
              }));
  }

  std::vector<Time> due_;
  std::optional<std::chrono::seconds> grace_;
  std::vector<Run> runs_;
  std::vector<Report> reports_;
  Periods outages_;
  Periods snoozes_;
  Periods moves_;
};

}  // namespace dexlock::sim
