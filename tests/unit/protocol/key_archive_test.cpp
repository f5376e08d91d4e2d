#include "protocol/record/key_archive.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "protocol/record/agreement.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/job_schedule.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/older_keys.hpp"
#include "protocol/record/record_fields.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock::key_archive_test {
namespace {

constexpr FencingToken kHolder{1000};

std::string night(int day) {
  // The clocks change every 100 days.
  return due_key(DueTime(std::chrono::days(20'000 + day)) + std::chrono::hours(day / 100 % 2) +
                 std::chrono::minutes(7));
}

// The lock is held, and its list is full. With `first`, that key is the oldest one.
Record full_of_nights(bool is_scheduled, const std::string& first = night(0)) {
  Record record{.count = kHolder.value, .op = {"grant"}};
  record.holders.push_back({.token = kHolder, .client = {"c"}, .op = {"grant"}});
  if (is_scheduled) {
    set_schedule(record, StoredSchedule{.expression = "7 1 * * *", .zone = "Europe/Berlin"});
  }
  for (int day = 0; !is_full_of_keys(record); ++day) {
    note_done(record, {{.key = day == 0 ? first : night(day),
                        .token = {static_cast<std::uint64_t>(day) + 1}}});
  }
  return record;
}

Record with_room(const Record& record) {
  return drop_overflow(record, key_overflow(record, "seed"), kHolder, {"drop"}).next.value();
}

TEST(KeyArchive, HasNamesThatNeverChange) {
  EXPECT_EQ(archived_key_name("shop/mail", "0123456789", job_key_hash("step-1")),
            "shop/mail+done.0123456789.d_QkGSvuAV");
  EXPECT_EQ(lock_of_archived_key("shop/mail+done.0123456789.d_QkGSvuAV"), "shop/mail");
  EXPECT_EQ(lock_of_archived_key("shop/mail+done.today"), std::nullopt);
  const std::string longest = std::string(170, 'n') + "/..x" + std::string(26, 'n');
  EXPECT_TRUE(LockName::parse(archived_key_name(longest, "0123456789", job_key_hash("k"))));
}

TEST(KeyArchive, DatesWithoutAScheduleAreOrdinaryKeys) {
  const Record full = full_of_nights(false);
  EXPECT_EQ(key_overflow(full, "seed").to_archive.size(), kArchiveBatch);
  EXPECT_FALSE(is_done(with_room(full), night(-1)));
}

TEST(KeyArchive, DueTimesOfAScheduleNeedNoRecords) {
  const Record record = with_room(full_of_nights(true));
  EXPECT_EQ(key_archive(record).id, "");
  EXPECT_FALSE(has_older_key(record, night(7)));
  EXPECT_TRUE(is_done(record, night(7)));
  EXPECT_TRUE(is_done(record, night(-1)));
  EXPECT_FALSE(is_done(record, night(400)));
  EXPECT_EQ(forget_done(record, night(7), {"reset"}).declined, Declined::used_up);
  EXPECT_FALSE(is_done(forget_done(record, night(8), {"reset"}).next.value(), night(8)));
  EXPECT_TRUE(extra_texts(forget_done(record, "", {"reset"}).next.value()).empty());
}

TEST(KeyArchive, OtherKeysOfAScheduledLockGetRecords) {
  for (const std::string& key : {std::string("cleanup"), night(5000)}) {
    const KeyOverflow overflow = key_overflow(full_of_nights(true, key), "seed");
    EXPECT_EQ(overflow.to_archive, std::vector{job_key_hash(key)});
    EXPECT_EQ(overflow.archive.done_until, parse_due_key(night(7)));
  }
}

TEST(KeyArchive, NothingIsDroppedAfterAResetOrWithoutTheLock) {
  const Record full = full_of_nights(false);
  const KeyOverflow overflow = key_overflow(full, "seed");
  const Record reset = forget_done(full, night(3), {"reset"}).next.value();
  EXPECT_EQ(drop_overflow(reset, overflow, kHolder, {"drop"}).next, reset);
  EXPECT_FALSE(drop_overflow(full, overflow, {999}, {"drop"}).next);
}

TEST(KeyArchive, TheOrderOfWritesToAKeyDoesNotMatter) {
  const auto raised = [](const Record& base, const ArchivedKey& key) {
    return parse_record(record_text(raise_archived_key(base, key, {"op"}).next.value())).value();
  };
  const Record reset = raised(raised({}, {.reset = {5}}), {.finished = {5}});
  EXPECT_EQ(reset, raised(raised({}, {.finished = {5}}), {.reset = {5}}));
  EXPECT_FALSE(archived_key(reset).is_done());
  const Record again = raised(raised(reset, {.finished = {6}}), {.reset = {4}});
  EXPECT_TRUE(archived_key(again).is_done());
  EXPECT_FALSE(is_disposable(again));
}

// Released versions replace the first `older=` entry, and remove all entries on a full reset.
TEST(KeyArchive, IsNamedInASecondEntry) {
  Record record = with_room(full_of_nights(false));
  const auto texts = extra_texts(record);
  ASSERT_EQ(texts.size(), 2U);
  EXPECT_EQ(texts[1], "older=archive:" + archive_id_from("seed") + ":-");
  set_older_keys(record, {});
  EXPECT_EQ(key_archive(parse_record(record_text(record)).value()).id, archive_id_from("seed"));
}

}  // namespace
}  // namespace dexlock::key_archive_test
