#include "cli/jobs/known_runs.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <ranges>
#include <utility>

#include "os/wall_time.hpp"
#include "protocol/record/job_client.hpp"

namespace dexlock {
namespace {

// A run that has waited for the lock is at most this many due times behind, unless it used --wait.
constexpr std::ptrdiff_t kDueTimesSearched = 8;
// The time of a finished job is taken shortly after the end of its outcome.
constexpr std::chrono::seconds kSameSuccessMax{5};

// What the record says about one token.
struct RecordedRun {
  RunResult result = RunResult::none;
  int exit_status = 0;
  std::string host{};
  std::optional<std::string> job{};  // This is the tag of its key, or empty if it had no key.
  std::optional<DueTime> due{};
  std::optional<DueTime> start{};
  std::optional<DueTime> end{};
};

using RecordedRuns = std::map<std::uint64_t, RecordedRun>;

void add_holders(RecordedRuns& runs, const LockStatus& lock, const JobFacts& facts, DueTime now) {
  if (const EndedRun ended = latest_ended_run(lock, facts);
      ended.is_lost() && !runs.contains(ended.token)) {
    runs[ended.token] = {.result = ended.result, .host = host_in_description(ended.who)};
  }
  for (const HolderStatus& holder : lock.holders) {
    if (holder.is_stand_in || has_stored_outcome(holder, lock)) {
      continue;
    }
    runs[holder.token] = {.result = holder.lapsed ? RunResult::crashed : RunResult::none,
                          .host = host_in_description(holder.who),
                          .end = now};
  }
  for (const auto& [token, hold] : facts.runs) {
    if (const auto run = runs.find(token); run != runs.end()) {
      run->second.job = job_tag_of(hold.client);
      run->second.start = hold.start ? whole_seconds(*hold.start) : run->second.start;
    }
  }
}

RecordedRuns recorded_runs(const LockStatus& lock, const JobFacts& facts, DueTime now) {
  RecordedRuns runs;
  if (lock.last_run) {
    const JobOutcome& outcome = lock.last_run->outcome;
    runs[lock.last_run->token] = {
        .result = result_of_outcome(outcome),
        .exit_status = outcome.exit_status,
        .host = outcome.host,
        .start = whole_seconds(unix_time_of(outcome.started)),
        .end = whole_seconds(unix_time_of(outcome.started + outcome.duration))};
  }
  for (const LoggedRun& logged : facts.log) {
    RecordedRun& run = runs[logged.token];
    run = {.result = result_of_logged_run(logged),
           .exit_status = logged.exit_status,
           .host = logged.host.empty() ? run.host : logged.host,
           .job = logged.job,
           .start = logged.start,
           .end = logged.end};
  }
  for (const DoneJob& done : facts.finished) {
    RecordedRun& run = runs[done.token.value];
    run.result = RunResult::succeeded;
    run.host = host_in_description(done.who);
    run.due = parse_due_key(done.key);
    run.job = run.due ? job_tag(done.key) : "";
    run.end = run.end.value_or(whole_seconds(WallTime(done.at)));
  }
  add_holders(runs, lock, facts, now);
  return runs;
}

// Returns the due time whose key the run had.
std::optional<DueTime> due_time_of_key(const RecordedRun& run, const std::vector<DueTime>& times) {
  if (run.due || run.job.value_or("").empty()) {
    return run.due;
  }
  const auto last =
      run.start ? std::ranges::upper_bound(times, *run.start + kRunClockSkewMax) : times.end();
  const auto first =
      run.start ? last - std::min(last - times.begin(), kDueTimesSearched) : times.begin();
  for (const DueTime due : std::ranges::subrange(first, last) | std::views::reverse) {
    if (job_tag(due_key(due)) == run.job) {
      return due;
    }
  }
  return std::nullopt;
}

// Returns the latest due time up to `moment`. A moment outside of `times` stays as it is.
DueTime latest_listed_time(const std::vector<DueTime>& times, DueTime moment) {
  const auto later = std::ranges::upper_bound(times, moment);
  return later == times.begin() || later == times.end() ? moment : *std::prev(later);
}

KnownRun known_run(std::uint64_t token, const RecordedRun& recorded,
                   const std::vector<DueTime>& times) {
  KnownRun run{.token = token,
               .result = recorded.result,
               .exit_status = recorded.exit_status,
               .host = recorded.host};
  const std::optional<DueTime> due = due_time_of_key(recorded, times);
  const bool is_success = recorded.result == RunResult::succeeded;
  const auto moment = recorded.start || !is_success ? recorded.start : recorded.end;
  run.is_by_hand = !due && (recorded.job ? recorded.job->empty() : is_success);
  run.has_times = due || moment;
  if (run.has_times) {
    // A run whose key is unknown may have started early.
    const auto early = recorded.job || is_success ? std::chrono::seconds(0) : kEarlyStartMax;
    run.due = due ? *due : latest_listed_time(times, *moment + early);
    run.start = recorded.start.value_or(run.due);
    run.end = std::max(recorded.end.value_or(run.start), run.start);
  }
  return run;
}

// Tokens show the true order of the runs, so the times of later runs expose a clock that was ahead.
// Returns the earliest time at which one of the finished jobs with details took place.
DueTime find_wrong_clocks(std::vector<KnownRun>& runs, const RecordedRuns& recorded,
                          DueTime plausible_from) {
  constexpr DueTime kNever(std::chrono::floor<std::chrono::seconds>(kWallTimeMax));
  DueTime earliest_later = kNever;
  DueTime earliest_finished = kNever;
  for (KnownRun& run : runs | std::views::reverse) {
    run.is_premature = run.has_times && run.due > earliest_later + kRunClockSkewMax;
    if (!run.is_premature && run.end > earliest_later + kRunClockSkewMax) {
      run.end = std::max(run.start, earliest_later);
    }
    const RecordedRun& source = recorded.at(run.token);
    const auto moment = source.start || !source.due ? source.start : source.end;
    // A clock that is far behind proves nothing against the others.
    if (moment && !run.is_by_hand && *moment >= plausible_from) {
      earliest_later = std::min(earliest_later, *moment);
    }
    earliest_finished = source.due ? earliest_later : earliest_finished;
  }
  return earliest_finished;
}

// A run cannot have started before the previous one ended.
void apply_order_of_runs(std::vector<KnownRun>& runs, const RecordedRuns& recorded, DueTime now) {
  std::uint64_t previous_token = 0;
  DueTime previous_end{};
  for (KnownRun& run : runs) {
    const RecordedRun& source = recorded.at(run.token);
    run.follows_unknown_run = run.token != previous_token + 1;
    previous_token = run.token;
    if (!run.has_times || run.is_premature || run.start > now + kRunClockSkewMax) {
      continue;
    }
    run.end = run.end > now + kRunClockSkewMax ? run.start : run.end;
    run.start = source.start ? run.start : std::clamp(previous_end, run.start, run.end);
    previous_end = run.end;
  }
}

// The record keeps only a hash of the older keys, and only the time of the last success.
std::vector<KnownRun> successes_without_details(const std::vector<KnownRun>& runs,
                                                const RecordedRuns& recorded,
                                                const LockStatus& lock, const JobFacts& facts,
                                                const std::vector<DueTime>& times,
                                                DueTime ended_before) {
  std::vector<KnownRun> found;
  for (const DueTime due : times) {
    const auto has_this_key = [&](const KnownRun& run) {
      return run.result == RunResult::succeeded && run.due == due && !run.is_by_hand;
    };
    if (std::ranges::none_of(runs, has_this_key) && facts.is_done(due)) {
      found.push_back({.result = RunResult::succeeded,
                       .due = due,
                       .start = due,
                       .end = due,
                       .is_premature = due > ended_before + kRunClockSkewMax});
    }
  }
  if (lock.last_run && lock.last_run->last_success && !lock.last_run->outcome.succeeded) {
    const DueTime end = whole_seconds(unix_time_of(*lock.last_run->last_success));
    const auto is_that_success = [&](const RecordedRun& run) {
      return run.result == RunResult::succeeded &&
             std::chrono::abs(run.end.value_or(DueTime()) - end) <= kSameSuccessMax;
    };
    if (std::ranges::none_of(recorded | std::views::values, is_that_success)) {
      const DueTime due = latest_listed_time(times, end);
      found.push_back({.result = RunResult::succeeded,
                       .is_by_hand = true,
                       .due = due,
                       .start = due,
                       .end = end});
    }
  }
  return found;
}

}  // namespace

std::vector<KnownRun> known_runs(const LockStatus& lock, const JobFacts& facts,
                                 const std::vector<DueTime>& due_times, DueTime since,
                                 DueTime now) {
  const RecordedRuns recorded = recorded_runs(lock, facts, now);
  std::vector<KnownRun> runs;
  for (const auto& [token, run] : recorded) {
    runs.push_back(known_run(token, run, due_times));
  }
  const DueTime plausible_from = std::max(since, due_times.front()) - kEarlyStartMax;
  const DueTime ended_before = find_wrong_clocks(runs, recorded, plausible_from);
  apply_order_of_runs(runs, recorded, now);
  std::vector<KnownRun> all =
      successes_without_details(runs, recorded, lock, facts, due_times, ended_before);
  std::ranges::move(runs, std::back_inserter(all));
  return all;
}

}  // namespace dexlock
