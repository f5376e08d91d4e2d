#include "cli/jobs/schedule_plan.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "protocol/record/agreement.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock::schedule_plan_test {
namespace {

using testing::HasSubstr;

class SchedulePlanTest : public testing::Test {
 protected:
  static ScheduleRequest request(const std::string& day_and_time, const std::string& expression,
                                 const std::string& host, const std::vector<std::string>& command) {
    const DueTime now = parse_due_key("2027-01-" + day_and_time + ":00Z").value();
    ScheduleRequest made = schedule_request("job", *Schedule::parse("CRON_TZ=UTC " + expression),
                                            now.time_since_epoch(), command);
    made.host = host;
    return made;
  }

  // Runs the job with success, or returns the refusal.
  std::string start(const std::string& day_and_time, const std::string& expression,
                    const std::string& host, const std::vector<std::string>& command = {"backup"}) {
    const ScheduleRequest made = request(day_and_time, expression, host, command);
    const auto plan = plan_schedule(made, record);
    if (!plan) {
      return plan.error().text;
    }
    set_schedule(record, plan->stored);
    const FencingToken token{++record.count};
    note_outcome(record, token,
                 {.succeeded = true,
                  .started = std::chrono::system_clock::time_point(made.now),
                  .host = host});
    const DoneJob done{.key = due_key(plan->times.due),
                       .token = token,
                       .at = static_cast<std::uint64_t>(made.now.count()),
                       .who = host,
                       .later_fields = {}};
    note_done(record, {done_by_command(done, record, scheduled_fingerprint(command))});
    record.op = OpId{"op"};
    record = parse_record(record_text(record)).value();
    return "";
  }

  Record record;
};

TEST_F(SchedulePlanTest, AHostThatHasKeptTheOldTimesDoesNotRepeatTheJob) {
  EXPECT_EQ(start("04T03:07", "7 3 * * *", "old"), "");
  EXPECT_EQ(start("04T04:07", "7 4 * * *", "new"), "");
  for (const std::string day : {"05", "06", "07"}) {
    EXPECT_THAT(start(day + "T03:07", "7 3 * * *", "old"), HasSubstr("has been replaced"));
    EXPECT_EQ(start(day + "T04:07", "7 4 * * *", "new"), "");
  }
}

TEST_F(SchedulePlanTest, TheHostOfTheLatestRunCanUndoAnEdit) {
  EXPECT_EQ(start("04T03:07", "7 3 * * *", "a"), "");
  EXPECT_EQ(start("05T04:07", "7 4 * * *", "b"), "");
  EXPECT_EQ(start("06T03:07", "7 3 * * *", "b"), "");
}

TEST_F(SchedulePlanTest, AnyHostCanUndoAnEditOnceTheNewTimesAreUnused) {
  EXPECT_EQ(start("04T03:07", "7 3 * * *", "pod1"), "");
  EXPECT_EQ(start("05T04:07", "7 4 * * *", "pod2"), "");
  EXPECT_THAT(start("06T03:07", "7 3 * * *", "pod3"), HasSubstr("has been replaced"));
  EXPECT_EQ(start("07T03:07", "7 3 * * *", "pod4"), "");
}

TEST_F(SchedulePlanTest, AScheduleOfAnOlderVersionIsComparedByItsWholeCommand) {
  EXPECT_EQ(start("04T03:07", "7 3 * * *", "a"), "");
  StoredSchedule stored = stored_schedule(record).value();
  stored.program_digest.clear();
  set_schedule(record, stored);
  EXPECT_THAT(start("04T05:00", "0 5 * * *", "a", {"cleanup"}), HasSubstr("another command"));
  EXPECT_EQ(start("05T05:00", "0 5 * * *", "a"), "");
  EXPECT_EQ(start("06T06:00", "0 6 * * *", "a", {"backup", "--verbose"}), "");
}

TEST_F(SchedulePlanTest, EachDueTimeKeepsItsOwnCommand) {
  const std::vector<std::string> first{"backup", "web1"};
  EXPECT_EQ(start("04T03:07", "7 3 * * *", "a", first), "");
  EXPECT_EQ(start("05T03:07", "7 3 * * *", "a", {"backup", "web2"}), "");
  EXPECT_TRUE(was_done_by_other_command(record.done.at(0), scheduled_fingerprint(first)));
  EXPECT_FALSE(was_done_by_other_command(record.done.at(1), scheduled_fingerprint(first)));
  // A run with --once compares only its key.
  EXPECT_FALSE(was_done_by_other_command(record.done.at(0), command_fingerprint(first)));
}

TEST_F(SchedulePlanTest, OnlyOneOfTwoFirstStartsStoresItsSchedule) {
  const auto backup = planned_schedule(request("04T03:00", "0 3 * * *", "a", {"backup"}), record);
  const ScheduleRequest cleanup = request("04T03:00", "0 * * * *", "b", {"cleanup"});
  const auto too_late = planned_schedule(cleanup, record);
  record = store_schedule(record, std::nullopt, backup.value(), OpId{"one"}).next.value();
  EXPECT_TRUE(store_schedule(record, std::nullopt, backup.value(), OpId{"one"}).next);
  EXPECT_FALSE(store_schedule(record, std::nullopt, too_late.value(), OpId{"two"}).next);
  EXPECT_FALSE(plan_schedule(cleanup, record));
}

}  // namespace
}  // namespace dexlock::schedule_plan_test
