// These tests change a record as runs do, and read the verdicts from its text.
#include "cli/jobs/due_verdicts.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/dashboard/job_runs.hpp"
#include "cli/jobs/job_state.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock::due_verdicts_test {
namespace {

using namespace std::chrono_literals;
using std::chrono::seconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// January 4 is a Monday.
DueTime at(const std::string& day_and_time) {
  return parse_due_key("2027-01-" + day_and_time + ":00Z").value();
}

class ScheduledJob : public testing::Test {
 protected:
  void schedule(const std::string& expression, std::optional<seconds> grace = {}) {
    stored = {expression, "UTC", at("04T00:00") - 1s, false, grace};
    apply(store_schedule(record, stored_schedule(record), stored, next_op()));
  }

  [[nodiscard]] AcquireSpec request(DueTime time, bool is_by_hand) {
    key = is_by_hand ? "" : due_key(Schedule::load(stored)->latest_until(time));
    return {.claim = {.client = job_client(ClientId{"c"}, key)},
            .op = next_op(),
            .epoch = {1},
            .who = "root@web1 pid 7 job",
            .now = time.time_since_epoch()};
  }

  // This evicts a holder that is still there.
  void start(DueTime time, bool is_by_hand = false) {
    const AcquireSpec spec = request(time, is_by_hand);
    apply(record.is_free() ? acquire(record, spec)
                           : evict(record, {record.holders[0].token, record.holders[0].op}, spec));
    started = time;
    if (needs_start_mark(record, key, spec.now) && (is_by_hand || !is_released_version)) {
      apply(mark_start(record, spec.claim.client, record.holders[0].token, spec.now, next_op()));
    }
  }

  void finish(DueTime time, int status = 0) {
    const Holder holder = record.holders.at(0);
    ReleaseSpec spec{.client = holder.client, .op = next_op(), .outcome_token = holder.token};
    spec.outcome = JobOutcome{status, status == 0, started, time - started, "web1"};
    if (status == 0 && !key.empty()) {
      const auto end = static_cast<std::uint64_t>(WallTime(time.time_since_epoch()).count());
      spec.done = DoneJob{key, holder.token, end, holder.who};
    }
    apply(release(record, spec));
  }

  void run(DueTime time, int status = 0, seconds length = 10s) {
    start(time);
    finish(time + length, status);
  }
  void run_by_hand(DueTime time) {
    start(time, true);
    finish(time + 10s);
  }

  void reset(const std::string& due, DueTime now) {
    apply(forget_done(record, due, next_op(), now.time_since_epoch()));
  }

  [[nodiscard]] LockStatus lock() const {
    LockStatus status{.name = "job"};
    if (record.last_run) {
      status.last_run = *record.last_run;
    }
    if (record.last) {
      status.last = {record.last->token.value, record.last->who,
                     std::string(kEndWords[record.last->how])};
    }
    for (const Holder& holder : record.holders) {
      status.holders.push_back(
          {.token = holder.token.value, .who = holder.who, .lapsed = has_crashed});
    }
    return status;
  }
  [[nodiscard]] JobState job(DueTime now, const VerdictOptions& options = {}) const {
    return job_state(lock(), job_facts(record), now.time_since_epoch(), options);
  }
  [[nodiscard]] DueState state(DueTime now, const VerdictOptions& options = {}) const {
    return job(now, options).due.value();
  }
  [[nodiscard]] std::string summary(DueTime now) const {
    return schedule_summary(lock(), state(now), now.time_since_epoch());
  }
  [[nodiscard]] std::vector<std::string> warnings(DueTime now) const {
    return verdict_warnings(state(now), now.time_since_epoch());
  }
  [[nodiscard]] std::string verdicts(DueTime now) const {
    std::string words;
    for (const DueVerdict& verdict : state(now).verdicts) {
      words += (words.empty() ? "" : " ") + std::string(verdict_word(verdict.verdict));
    }
    return words;
  }

  Record record;
  StoredSchedule stored;
  bool has_crashed = false;
  bool is_released_version = false;  // The runs then write what version 0.5.0 wrote.

 private:
  OpId next_op() { return OpId{"o" + std::to_string(++operations)}; }
  void apply(const Change& change) {
    record = parse_record(record_text(change.next.value())).value();
    if (is_released_version) {
      erase_extra(record, &Record::logged_runs);
    }
  }

  std::string key;
  DueTime started;
  int operations = 0;
};

// The job runs at 03:07 on weekdays, and has succeeded on Monday.
class WeekdayJob : public ScheduledJob {
 protected:
  void SetUp() override {
    schedule("7 3 * * 1-5");
    run(at("04T03:07"), 0, 12min);
  }
};

TEST_F(WeekdayJob, IsLateAfterTheGracePeriod) {
  EXPECT_FALSE(state(at("05T04:07")).is_late);
  EXPECT_TRUE(state(at("05T04:08")).is_late);
  EXPECT_EQ(summary(at("05T04:08")),
            "due Tue 03:07 UTC, not started; last succeeded Mon 03:19 UTC");
  EXPECT_EQ(state(at("05T12:00"), {.grace = 99h}).deadline, at("06T03:07"));
}

TEST_F(WeekdayJob, StaysLateDuringTheNextGracePeriodAndDuringANewAttempt) {
  start(at("06T03:07"));
  EXPECT_EQ(state(at("06T03:10")).deadline, at("05T04:07"));
  EXPECT_EQ(state(at("06T03:10")).due, at("05T03:07"));
  finish(at("06T03:19"));
  EXPECT_FALSE(state(at("06T03:53")).is_late);
  EXPECT_THAT(warnings(at("06T03:53")), IsEmpty());  // The monitor has reported it all day.
}

TEST_F(WeekdayJob, ARunByHandCountsAndIsNamed) {
  run_by_hand(at("08T15:00"));
  EXPECT_FALSE(state(at("10T23:00")).is_late);
  EXPECT_THAT(summary(at("10T23:00")), HasSubstr("Fri 03:07 UTC, succeeded late in a run by hand"));
}

TEST_F(WeekdayJob, ALateRunForAnEarlierDueTimeDoesNotCountForTheNext) {
  run(at("06T03:00"), 0, 12min);
  EXPECT_TRUE(state(at("06T04:08")).is_late);
  EXPECT_EQ(verdicts(at("06T04:08")), "succeeded succeeded skipped");
}

TEST_F(WeekdayJob, ARunThatStartedInTimeMayBlockTheNextOneUntilItsGracePeriodEnds) {
  start(at("05T04:00"));
  EXPECT_EQ(state(at("05T12:00")).deadline, at("06T04:07"));
  EXPECT_EQ(state(at("05T12:00")).deadline_without_run, at("05T04:07"));
  EXPECT_THAT(warnings(at("06T03:53")), IsEmpty());
  EXPECT_THAT(warnings(at("06T04:01")),
              ElementsAre("the run on web1 is still going after 1 d 1 min"));
  EXPECT_THAT(summary(at("06T04:08")),
              HasSubstr("blocked by an earlier run that is still running"));
  EXPECT_TRUE(state(at("20T12:00")).is_late);
  has_crashed = true;
  EXPECT_TRUE(state(at("05T12:00")).is_late);
  EXPECT_THAT(summary(at("05T12:00")), HasSubstr("due Tue 03:07 UTC, crashed on web1;"));
}

TEST_F(WeekdayJob, ALongRunThatSucceedsIsNotReportedButALongFailureIs) {
  run(at("05T03:07"), 0, 5h);
  EXPECT_THAT(warnings(at("05T08:53")), IsEmpty());
  run(at("06T03:07"), 1, 5h);
  start(at("06T08:07"));
  EXPECT_TRUE(state(at("06T08:08")).is_late);
  finish(at("06T08:20"));
  EXPECT_THAT(warnings(at("06T08:53")),
              ElementsAre("missed the run due Wed 03:07 UTC (succeeded late)"));
}

TEST_F(WeekdayJob, AHolderWithoutAStartDoesNotMoveTheDeadline) {
  record = acquire(record, request(at("05T10:00"), true)).next.value();
  EXPECT_EQ(state(at("05T10:01")).deadline, at("05T04:07"));
  EXPECT_EQ(verdicts(at("05T10:01")), "succeeded no_success");
}

TEST_F(WeekdayJob, ALongFailureOfAReleasedClientIsReportedAfterTheRetry) {
  is_released_version = true;
  run(at("05T03:07"), 1, 5h);
  run(at("05T08:07"));
  EXPECT_THAT(warnings(at("05T08:53")), ElementsAre(HasSubstr("succeeded late")));
}

TEST_F(WeekdayJob, ARerunDoesNotMakeAPunctualRunLate) {
  reset("2027-01-04T03:07:00Z", at("04T04:30"));
  run(at("04T04:30"));
  EXPECT_THAT(warnings(at("04T04:53")), IsEmpty());
}

TEST_F(WeekdayJob, AnEarlySuccessThatWasResetDoesNotCountWhenItsTimeComes) {
  run(at("05T03:07"));
  reset("2027-01-05T03:07:00Z", at("04T12:00"));
  EXPECT_FALSE(job(at("04T12:00")).needs_alert());
  EXPECT_TRUE(state(at("05T04:08")).is_late);
}

TEST_F(WeekdayJob, DueTimesBeforeAChangeAreNeverLate) {
  stored.since =
      Schedule::load(stored)->run_starting_at(at("07T12:00").time_since_epoch()).change_applies;
  set_schedule(record, stored);
  EXPECT_FALSE(state(at("08T04:00")).is_late);
  EXPECT_TRUE(state(at("08T05:00")).is_late);
}

TEST_F(WeekdayJob, AWrongClockOrAnUnknownZoneDoesNotKeepItHealthy) {
  run(at("29T03:07"));
  EXPECT_THAT(job(at("04T12:00")).problem, HasSubstr("once job 2027-01-29T03:07:00Z --reset"));
  stored.since = at("29T03:07");
  set_schedule(record, stored);
  EXPECT_TRUE(state(at("05T05:00")).is_late);
  run(at("05T05:00"));
  reset("2027-01-29T03:07:00Z", at("05T05:30"));
  EXPECT_FALSE(job(at("05T06:00")).needs_alert());
  stored.zone = "Mars/Olympus";
  set_schedule(record, stored);
  EXPECT_TRUE(job(at("05T06:00")).needs_alert());
}

TEST_F(WeekdayJob, AMonitorThatIsSlightlyBehindExpectsNoRunBeforeTheSchedule) {
  stored.since = at("07T12:00");
  set_schedule(record, stored);
  EXPECT_FALSE(state(at("07T11:53")).is_late);
  EXPECT_THAT(summary(at("07T09:00")), HasSubstr("check the clocks"));
}

TEST_F(WeekdayJob, TheTimelineMarksMissedDaysButNotTheWeekend) {
  run_by_hand(at("06T12:00"));
  std::vector<DueTime> marks;
  for (const DueVerdict& verdict : missed_due_times(state(at("11T03:30")), {})) {
    marks.push_back(verdict.due);
  }
  EXPECT_THAT(marks, ElementsAre(at("08T03:07"), at("07T03:07"), at("05T03:07")));
}

class FrequentJob : public ScheduledJob {
 protected:
  void run_every_kind() {
    schedule("*/5 * * * *");
    run(at("04T00:00"));
    run(at("04T00:05"), 7);
    start(at("04T00:10"));
    run(at("04T00:15"), 0, 11min);
    run(at("04T00:26"));
    run(at("04T00:35"));
    start(at("04T00:40"));
  }
};

TEST_F(FrequentJob, EachDueTimeGetsOneVerdict) {
  run_every_kind();
  EXPECT_EQ(verdicts(at("04T00:41")),
            "succeeded failed crashed succeeded skipped succeeded not_started succeeded running");
  EXPECT_THAT(warnings(at("04T00:41")),
              ElementsAre("missed 4 runs, most recently Mon 00:10 UTC (crashed on web1), Mon 00:20 "
                          "UTC (skipped because an earlier run was still working), Mon 00:30 UTC "
                          "(not started)"));
}

TEST_F(FrequentJob, ReleasedClientsGiveTheSameMissesWithFewerDetails) {
  is_released_version = true;
  run_every_kind();
  EXPECT_EQ(verdicts(at("04T00:41")),
            "succeeded no_success no_success succeeded skipped succeeded not_started succeeded "
            "running");
  EXPECT_EQ(state(at("04T00:41")).settled_misses().size(), 4U);
}

TEST_F(FrequentJob, StaysLateWhileSomeHostIsAlwaysRetrying) {
  schedule("*/5 * * * *");
  run(at("04T00:00"));
  for (DueTime time = at("04T00:05"); time < at("04T09:00"); time += 1min) {
    run(time, 7, 1min);
  }
  start(at("04T09:00"));
  EXPECT_EQ(state(at("04T09:01")).deadline, at("04T00:10"));
  EXPECT_EQ(summary(at("04T09:01")),
            "due Mon 08:55 UTC, failed on web1 with exit status 7; first missed Mon 00:05 UTC; "
            "last succeeded Mon 00:00 UTC");
}

TEST_F(FrequentJob, AMissOfTheMostFrequentJobIsReportedForOverAnHour) {
  schedule("* * * * *");
  for (DueTime time = at("04T00:00"); time <= at("04T07:30"); time += 1min) {
    run(time, time == at("04T06:20") ? 1 : 0);
  }
  EXPECT_THAT(warnings(at("04T07:30") + 30s),
              ElementsAre("missed the run due Mon 06:20 UTC (failed on web1 with exit status 1)"));
  run(at("04T07:31"));
  EXPECT_THAT(warnings(at("04T07:31") + 30s), IsEmpty());
  // Due times whose keys have been dropped get no verdict.
  const DueState all = state(at("04T07:31") + 30s, {.due_times = 1000});
  EXPECT_EQ(std::ranges::count_if(all.verdicts, &DueVerdict::is_missed), 1);
  EXPECT_LT(record_text(record).size(), kRecordBytesMax - 3500);
}

TEST_F(FrequentJob, ItsOwnGracePeriodSpansSeveralDueTimes) {
  schedule("*/15 * * * *", 35min);
  run(at("04T00:00"), 1);
  run(at("04T00:15"), 1);
  EXPECT_FALSE(state(at("04T00:29")).is_late);
  EXPECT_TRUE(state(at("04T00:29"), {.grace = 20min}).is_late);
  run(at("04T00:30"));
  EXPECT_THAT(warnings(at("04T00:31")), IsEmpty());
  EXPECT_THAT(missed_due_times(state(at("04T00:31")), {}), IsEmpty());
  EXPECT_EQ(state(at("04T00:31")).deadline, at("04T01:20"));
  run(at("04T01:30"));
  EXPECT_THAT(warnings(at("04T01:31")),
              ElementsAre("missed the run due Mon 00:45 UTC (not started)"));
}

TEST_F(FrequentJob, ARunThatOutlastsItsIntervalExcusesTheNextOneUnlessThatFails) {
  schedule("*/5 * * * *");
  run(at("04T00:00"), 0, 7min);
  run(at("04T00:10"), 0, 7min);
  EXPECT_FALSE(state(at("04T00:21")).is_late);
  EXPECT_THAT(warnings(at("04T00:21")), IsEmpty());
  run(at("04T00:17"), 1);
  EXPECT_TRUE(state(at("04T00:21")).is_late);
}

TEST_F(FrequentJob, RunsOfAClockThatWasAheadDoNotCountWhenTheirTimeComes) {
  for (const bool is_released : {false, true}) {
    record = {};
    is_released_version = is_released;
    schedule("*/15 * * * *");
    run(at("04T00:00"));
    run(at("04T01:00"));
    for (const char* time : {"04T00:15", "04T00:30", "04T00:45"}) {
      run(at(time));
    }
    EXPECT_TRUE(job(at("04T00:53")).needs_alert());
    EXPECT_TRUE(state(at("04T01:16")).is_late);
    run(at("04T01:15"));
    EXPECT_THAT(warnings(at("04T01:20")),
                ElementsAre(HasSubstr("01:00 UTC (recorded as done too")));
  }
}

TEST_F(FrequentJob, AnEarlySuccessStaysKnownAfterManyOtherRuns) {
  for (const int status : {0, 1}) {
    record = {};
    schedule("* * * * *");
    run(at("04T01:00"));
    for (DueTime time = at("04T00:00"); time < at("04T00:55"); time += 1min) {
      run(time, status);
    }
    EXPECT_THAT(job(at("04T00:55")).problem, HasSubstr("2027-01-04T01:00:00Z"));
    EXPECT_EQ(state(at("04T01:00")).verdicts.back().verdict, RunVerdict::no_success);
  }
}

TEST_F(FrequentJob, AClockThatIsFarBehindDoesNotDiscreditTheOthers) {
  schedule("*/15 * * * *");
  run(at("04T00:00"));
  run(at("01T00:00"));
  EXPECT_FALSE(job(at("04T00:20")).needs_alert());
  EXPECT_THAT(warnings(at("04T00:20")), IsEmpty());
}

TEST_F(FrequentJob, TheRunLogYieldsItsRoomAndIsRemovedWithTheSchedule) {
  run_every_kind();
  record.later_fields.push_back("later=" + std::string(9000, 'x'));
  finish(at("04T00:41"));
  EXPECT_THAT(run_log(record), IsEmpty());
  record.later_fields.pop_back();
  set_extra_text(record, &Record::logged_runs, "nonsense,9::1799020000:5:3:web2:later");
  run(at("04T00:45"));
  EXPECT_EQ(run_log(record).size(), 2U);
  EXPECT_THAT(record_text(record), HasSubstr(":web2:later,"));
  EXPECT_THAT(run_log(forget_done(record, "", OpId{"reset"}).next.value()), IsEmpty());
}

}  // namespace
}  // namespace dexlock::due_verdicts_test
