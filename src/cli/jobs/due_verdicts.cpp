#include "cli/jobs/due_verdicts.hpp"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <utility>

#include "protocol/record/older_keys.hpp"

namespace dexlock {
namespace {

using std::chrono::seconds;

// This many cover two days of a job that is due every minute.
constexpr std::size_t kVerdictsMax = 3000;
// If the clocks differ by less than this, the job is not blamed for times before its schedule.
constexpr std::chrono::hours kFutureStartMax{1};

// The recent due times of a job, and their grace periods.
class DueCalendar {
 public:
  DueCalendar(const Schedule& schedule, const JobFacts& facts, DueTime now,
              const VerdictOptions& options)
      : schedule_(schedule),
        grace_(options.grace.value_or(facts.schedule->grace.value_or(kUsualGrace))),
        spans_due_times_(facts.schedule->grace.has_value()),
        since_(facts.schedule->since) {
    const seconds reach = spans_due_times_ ? grace_ : std::min(grace_, kUsualGrace);
    times_ = schedule.due_times_until(now, now - kMissReportTime - reach,
                                      {.least = options.due_times, .most = kVerdictsMax});
    drop_times_of_forgotten_keys(facts);
    times_.push_back(schedule.next_after(now));
    if (const auto& carried = facts.schedule->carried; carried && carried->due <= now &&
                                                       carried->due < since_ &&
                                                       since_ <= now + kFutureStartMax) {
      carry_over(*carried, now);
    }
  }

  // The oldest comes first, and the last one is in the future.
  [[nodiscard]] const std::vector<DueTime>& times() const { return times_; }
  [[nodiscard]] seconds grace() const { return grace_; }
  // This due time of an earlier schedule comes before all those of the current one.
  [[nodiscard]] const std::optional<CarriedDue>& carried() const { return carried_; }

  [[nodiscard]] DueTime next_after(DueTime moment) const {
    if (carried_ && moment < since_) {
      return moment < carried_->due ? carried_->due : schedule_.next_after(since_ - seconds(1));
    }
    const auto next = std::ranges::upper_bound(times_, moment);
    return next == times_.begin() || next == times_.end() ? schedule_.next_after(moment) : *next;
  }
  [[nodiscard]] DueTime end_of_grace(DueTime due) const {
    return spans_due_times_ ? due + grace_ : std::min(due + grace_, end_of_interval(due));
  }
  // Returns the next due time of the schedule that `due` belongs to.
  [[nodiscard]] DueTime end_of_interval(DueTime due) const {
    return carried_ && due == carried_->due ? carried_->next : next_after(due);
  }
  [[nodiscard]] bool has_started_in_time(const KnownRun& run) const {
    return run.start <= run.due + kPromptStartMax || run.start <= end_of_grace(run.due);
  }
  // Returns true if `due` was carried over, and `run` started within its grace period.
  [[nodiscard]] bool makes_up_for(const KnownRun& run, DueTime due) const {
    return carried_ && due == carried_->due && run.start >= due &&
           run.start <= end_of_grace(due) + kPromptStartMax;
  }

 private:
  void carry_over(const CarriedDue& carried, DueTime now) {
    carried_ = carried;
    if (times_.front() <= next_after(carried.due)) {
      std::erase_if(times_, [&](DueTime due) { return due < since_ && due <= now; });
      times_.insert(times_.begin(), carried.due);
    }
  }

  // The lock keeps a limited number of keys, so an older due time may have succeeded without one.
  void drop_times_of_forgotten_keys(const JobFacts& facts) {
    std::size_t keys = 0;
    auto first = times_.end();
    for (; first != times_.begin() && keys < kOlderKeysKept; --first) {
      keys += times_.size() > kOlderKeysKept && facts.is_done(*std::prev(first)) ? 1U : 0U;
    }
    times_.erase(times_.begin(), first);
  }

  const Schedule& schedule_;
  seconds grace_;
  bool spans_due_times_;
  DueTime since_;
  std::optional<CarriedDue> carried_;
  std::vector<DueTime> times_;
};

// Answers questions about due times from the runs that are known.
class RunEvidence {
 public:
  RunEvidence(const DueCalendar& calendar, std::vector<KnownRun> runs, DueTime since, DueTime now)
      : calendar_(calendar), runs_(std::move(runs)), since_(since), now_(now) {
    // A run for a later time comes from a wrong clock, and proves nothing yet.
    std::erase_if(runs_, [&](const KnownRun& run) { return run.due > now + kEarlyStartMax; });
    for (KnownRun& run : runs_) {
      // A rerun under the new schedule can have a key from before the carried due time.
      if (const auto& carried = calendar.carried(); carried && run.start >= carried->due) {
        run.due = std::max(run.due, carried->due);
      }
    }
    for (const KnownRun& run : runs_) {
      if (run.is_success()) {
        successes_.push_back({&run, last_settled_by(run)});
      }
    }
  }
  RunEvidence(const RunEvidence&) = delete;
  RunEvidence& operator=(const RunEvidence&) = delete;

  [[nodiscard]] DueTime first_open() const {
    DueTime settled = since_ - seconds(1);
    for (const Success& success : successes_) {
      settled = std::max(settled, success.settles_until);
    }
    return calendar_.next_after(settled);
  }

  [[nodiscard]] const KnownRun* holder() const {
    return !runs_.empty() && runs_.back().result == RunResult::none ? &runs_.back() : nullptr;
  }

  // Returns true if the holder is the run for `due`, and may take longer than the grace period.
  [[nodiscard]] bool is_running_in_time(DueTime due) const {
    const KnownRun* run = holder();
    if (run == nullptr || !run->has_times) {
      return false;
    }
    // The run that stored the schedule could not have started any earlier.
    const bool is_first_run = due == since_ && !latest_failure();
    return calendar_.makes_up_for(*run, due) ||
           (run->due == due && (is_first_run || calendar_.has_started_in_time(*run)));
  }

  [[nodiscard]] std::optional<KnownRun> latest_failure() const {
    for (const KnownRun& run : runs_ | std::views::reverse) {
      if (run.is_failure() && run.end >= since_) {
        return run;
      }
      if (run.is_success()) {
        break;
      }
    }
    return std::nullopt;
  }

  [[nodiscard]] DueVerdict verdict_for(DueTime due) const {
    DueVerdict verdict = what_happened(due);
    const DueTime deadline = calendar_.end_of_grace(due);
    verdict.is_missed =
        now_ > deadline && !was_settled_in_time(due, deadline) && !is_running_in_time(due);
    // If an attempt was still working at the deadline, the miss became known when it failed.
    DueTime known_since = std::max(deadline, verdict.failure ? verdict.failure->end : due);
    if (verdict.verdict == RunVerdict::succeeded && verdict.run->follows_unknown_run) {
      known_since = std::max(known_since, verdict.run->start);
    }
    verdict.is_recent_miss = verdict.is_missed && now_ <= known_since + kMissReportTime;
    return verdict;
  }

 private:
  struct Success {
    const KnownRun* run;
    DueTime settles_until;
  };

  [[nodiscard]] DueTime last_settled_by(const KnownRun& success) const {
    if (!success.is_by_hand && !calendar_.has_started_in_time(success)) {
      return success.due;
    }
    DueTime last = std::max(success.due, std::min(success.end, now_));
    for (const KnownRun& run : runs_) {
      if (run.is_failure() && run.due > success.due) {
        last = std::min(last, run.due - seconds(1));
      }
    }
    return last;
  }

  [[nodiscard]] bool was_settled_in_time(DueTime due, DueTime deadline) const {
    return std::ranges::any_of(successes_, [&](const Success& success) {
      const KnownRun& run = *success.run;
      if (calendar_.makes_up_for(run, due)) {
        return true;
      }
      if (run.due == due) {
        return due == since_ || calendar_.has_started_in_time(run);
      }
      // The run for the next due time does not count, even if it was quick and started early.
      return success.settles_until >= due && run.end <= deadline && run.due < deadline;
    });
  }

  [[nodiscard]] DueVerdict what_happened(DueTime due) const {
    const DueTime next = calendar_.next_after(due);
    DueVerdict found{.due = due};
    const KnownRun* premature = nullptr;
    for (const KnownRun& run : runs_) {
      if (!run.has_times || run.due < due || run.due >= next) {
        continue;
      }
      if (run.is_success()) {
        found.verdict = RunVerdict::succeeded;
        found.run = run;
        return found;
      }
      if (run.is_failure()) {
        found.verdict = run.result == RunResult::crashed ? RunVerdict::crashed : RunVerdict::failed;
        found.run = found.failure = run;
      } else if (run.result == RunResult::none) {
        found.verdict = RunVerdict::running;
        found.run = run;
      } else if (run.result == RunResult::succeeded && !run.is_by_hand) {
        premature = &run;
      }
    }
    if (!found.run && premature != nullptr) {
      return {.due = due, .verdict = RunVerdict::no_success, .run = *premature};
    }
    return found.run ? found : verdict_without_run(due);
  }

  [[nodiscard]] DueVerdict verdict_without_run(DueTime due) const {
    if (const KnownRun* run = holder(); run != nullptr && !run->has_times && due >= first_open()) {
      // A holder without a key, such as get-lock, may have started at any time.
      return run->is_by_hand ? DueVerdict{.due = due, .verdict = RunVerdict::no_success}
                             : DueVerdict{.due = due, .verdict = RunVerdict::skipped, .run = *run};
    }
    const auto blocker = std::ranges::find_if(runs_, [&](const KnownRun& run) {
      // The end of a crashed run is only the time at which it was noticed.
      return run.has_times && !run.is_premature && run.result != RunResult::crashed &&
             run.due < due && run.start <= due && due <= run.end;
    });
    if (blocker != runs_.end()) {
      return {.due = due, .verdict = RunVerdict::skipped, .run = *blocker};
    }
    const auto later = std::ranges::find_if(runs_, [&](const KnownRun& run) {
      return (run.has_times ? run.due > due : run.is_failure()) && !run.is_premature &&
             run.result != RunResult::none;
    });
    const bool is_certain =
        later == runs_.end() || (later->has_times && !later->follows_unknown_run);
    return {.due = due, .verdict = is_certain ? RunVerdict::not_started : RunVerdict::no_success};
  }

  const DueCalendar& calendar_;
  std::vector<KnownRun> runs_;
  std::vector<Success> successes_;
  DueTime since_;
  DueTime now_;
};

std::optional<KnownRun> first_future_success(const std::vector<KnownRun>& runs,
                                             const Schedule& schedule, const JobFacts& facts,
                                             DueTime now) {
  for (KnownRun run : runs) {
    if (run.result != RunResult::succeeded || run.is_by_hand || run.due <= now + kRunClockSkewMax) {
      continue;
    }
    // The run log has only the start of a run whose due time is not among the recent ones.
    if (!facts.is_done(run.due)) {
      run.due = schedule.run_starting_at(run.start.time_since_epoch()).due;
    }
    if (run.due > now + kRunClockSkewMax && facts.is_done(run.due)) {
      return run;
    }
  }
  return std::nullopt;
}

std::vector<KnownRun> with_crashed_holder(std::vector<KnownRun> runs) {
  for (KnownRun& run : runs) {
    run.result = run.result == RunResult::none ? RunResult::crashed : run.result;
  }
  return runs;
}

}  // namespace

const DueVerdict* DueState::verdict_for(DueTime time) const {
  const auto found = std::ranges::find(verdicts, time, &DueVerdict::due);
  return found == verdicts.end() ? nullptr : &*found;
}

std::vector<const DueVerdict*> DueState::settled_misses() const {
  std::vector<const DueVerdict*> misses;
  for (const DueVerdict& verdict : verdicts) {
    if (verdict.is_recent_miss && verdict.due < first_open) {
      misses.push_back(&verdict);
    }
  }
  return misses;
}

DueState due_state(Schedule schedule, const LockStatus& lock, const JobFacts& facts, DueTime now,
                   const VerdictOptions& options) {
  DueState state{.schedule = std::move(schedule)};
  const DueCalendar calendar(state.schedule, facts, now, options);
  if (facts.schedule->grace) {
    state.grace = calendar.grace();
  }
  state.due = state.schedule.latest_until(now);
  // A schedule that was stored with a wrong clock must not excuse the runs until that time.
  state.has_future_start = facts.schedule->since > now + kFutureStartMax;
  DueTime since =
      state.has_future_start ? state.schedule.previous(state.due) : facts.schedule->since;
  if (const auto& carried = calendar.carried()) {
    state.due = state.due < since ? carried->due : state.due;
    since = carried->due - seconds(1);
  }
  const std::vector<KnownRun> runs = known_runs(lock, facts, calendar.times(), since, now);
  const RunEvidence evidence(calendar, runs, since, now);
  state.first_open = evidence.first_open();
  state.deadline = calendar.end_of_grace(evidence.is_running_in_time(state.first_open)
                                             ? calendar.end_of_interval(state.first_open)
                                             : state.first_open);
  state.deadline_without_run = calendar.end_of_grace(
      RunEvidence(calendar, with_crashed_holder(runs), since, now).first_open());
  state.is_late = now > state.deadline;
  for (const DueTime due : calendar.times()) {
    if (due >= since && due <= now) {
      DueVerdict& verdict = state.verdicts.emplace_back(evidence.verdict_for(due));
      if (const auto& snooze = facts.schedule->snooze;
          snooze && due.time_since_epoch() < snooze->until) {
        verdict.is_recent_miss = false;
      }
      state.due = state.is_late && now > calendar.end_of_grace(due) ? due : state.due;
    }
  }
  state.latest_failure = evidence.latest_failure();
  state.future_success = first_future_success(runs, state.schedule, facts, now);
  if (const KnownRun* run = evidence.holder();
      run != nullptr && run->has_times &&
      now - run->start > std::max<seconds>(kOverlongRun, calendar.grace())) {
    state.overlong_run = *run;
  }
  return state;
}

}  // namespace dexlock
