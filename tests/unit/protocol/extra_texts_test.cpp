#include "protocol/record/extra_texts.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "protocol/record/job_schedule.hpp"
#include "protocol/record/record_extensions.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock::extra_texts_test {
namespace {

using Texts = std::vector<std::string>;

const std::string kHead = "1;n=1;o=a;";

Record with_fields(const std::string& fields) { return parse_record(kHead + fields).value(); }

TEST(ExtraTexts, EveryOrderIsPreserved) {
  Texts fields{"again=1", "cron=1000:UTC:x", "lost=2:c:broken:w", "new=1", "runs=1::5::ok:"};
  do {
    std::string text = "older=0123456789";
    for (const std::string& field : fields) {
      text += ';' + field;
    }
    const Record record = with_fields(text);
    ASSERT_EQ(record_text(record), kHead + text);
    ASSERT_EQ(record.later_fields, Texts{"new=1"});
  } while (std::ranges::next_permutation(fields).found);
}

TEST(ExtraTexts, HoldersAndRequestsHaveTypedParts) {
  const std::string text =
      "h=1:c:a:p:1:5:0:0:0:own:w:since=7:x:as=a%20b:boots=0123456789;"
      "newer=b:1:w:::order=3:y:age=2:start=1";
  const Record record = with_fields(text);
  EXPECT_EQ(record_text(record), kHead + text);
  const Holder& holder = record.holders.at(0);
  EXPECT_EQ(holder.since.value(), WallTime(7));
  EXPECT_EQ(holder.reserved_as.value(), "a b");
  EXPECT_EQ(holder.boots.value(), Texts{"0123456789"});
  EXPECT_EQ(holder.later_fields, Texts{"x"});
  EXPECT_EQ(record.newer->started.value(), std::chrono::microseconds(1));
  EXPECT_EQ(record.newer->age.value(), std::chrono::microseconds(2));
  EXPECT_EQ(record.newer->order.value(), 3U);
  EXPECT_EQ(record.newer->later_fields, Texts{"y"});
}

TEST(ExtraTexts, MalformedAndRepeatedFieldsAndUnknownPartsSurviveAChange) {
  const std::string text = "older=x;cron=1500:UTC:first:new;lost=;cron=2000:UTC:second";
  Record record = with_fields(text);
  EXPECT_TRUE(record.older_jobs.is_present());
  EXPECT_EQ(record.older_jobs.value(), std::nullopt);
  EXPECT_EQ(record.schedule.value().value().expression, "first");
  set_extra(record, &Record::repeated, true);
  EXPECT_EQ(record_text(record), kHead + text + ";again=1");
}

// Servers and proposers compare records, so a changed record must equal its parsed text.
TEST(ExtraTexts, AChangedRecordEqualsItsParsedText) {
  Record record = with_fields("x=1;lost=a;res=b;cron=c;lost=d;y=2;again=1");
  set_extra(record, &Record::schedule, {.expression = "e", .zone = "UTC"});
  erase_extra(record, &Record::hidden_departure);
  EXPECT_EQ(record, with_fields("x=1;res=b;cron=0:UTC:e;y=2;again=1"));
  drop_cancelled_reservations(record);
  EXPECT_EQ(record, with_fields("x=1;cron=0:UTC:e;y=2;again=1"));
  EXPECT_NE(record, with_fields("cron=0:UTC:e;x=1;y=2;again=1"));
}

}  // namespace
}  // namespace dexlock::extra_texts_test
