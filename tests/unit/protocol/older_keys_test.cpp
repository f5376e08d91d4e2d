#include "protocol/record/older_keys.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "protocol/record/agreement.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/record/replacement.hpp"

namespace dexlock::older_keys_test {
namespace {

std::string step_key(std::uint64_t step) { return "step-" + std::to_string(step); }

void finish_step(Record& record, std::uint64_t step) {
  note_done(record, {DoneJob{.key = step_key(step), .token = {step}, .who = "ann"}});
}

Record after_steps(std::uint64_t steps) {
  Record record{.count = steps, .op = {"release"}};
  for (std::uint64_t step = 1; step <= steps; ++step) {
    finish_step(record, step);
  }
  return record;
}

TEST(OlderKeys, HaveAHashThatNeverChanges) { EXPECT_EQ(job_key_hash("step-1"), "d/QkGSvuAV"); }

TEST(OlderKeys, AreNotDroppedByARelease) {
  const Record record = after_steps(330);
  for (std::uint64_t step = 1; step <= 331; ++step) {
    EXPECT_EQ(is_done(record, step_key(step)), step <= 330) << step;
  }
}

TEST(OlderKeys, PreventAGrantUntilTheyAreReset) {
  const Record record = after_steps(20);
  const AcquireSpec spec{.claim = {.client = {"c"}}, .op = {"o"}, .epoch = {1}, .job = step_key(1)};
  EXPECT_TRUE(acquire(record, spec).next->is_free());
  const Record reset = *forget_done(record, step_key(1), {"reset"}).next;
  EXPECT_FALSE(acquire(reset, spec).next->is_free());
  EXPECT_TRUE(is_done(reset, step_key(2)));
  EXPECT_TRUE(extra_texts(*forget_done(record, "", {"reset"}).next).empty());
}

TEST(OlderKeys, MoveWithAMigratedLock) {
  const Record source = after_steps(40);
  const Migration migration{.from = "a", .to = "b", .id = "copy-move", .target_op = {"move"}};
  const Record arriving = *arrive(Record{}, migration, {"move"}).next;
  const Record target = *inherit(arriving, source, true, migration, {"copy"}).next;
  EXPECT_TRUE(is_done(target, step_key(1)));
  EXPECT_EQ(inherit(target, source, true, migration, {"copy"}).next, target);
}

TEST(OlderKeys, MakeRoomForFieldsOfLaterVersions) {
  Record record = after_steps(100);
  const std::size_t room = kRecordBytesMax - record_text(record).size();
  record.later_fields.push_back("x=" + std::string(room - 3, 'x'));
  finish_step(record, 101);
  EXPECT_LT(record.done.size(), kDoneJobsMax);
  EXPECT_TRUE(is_done(record, step_key(1)));
  EXPECT_TRUE(is_done(record, step_key(86)));
  EXPECT_TRUE(can_be_read_back(record));
}

// The limits are written as numbers, because they belong to programs that are already released.
TEST(OlderKeys, FitTheLargestRecordThatReleasedVersionsAccept) {
  constexpr std::uint64_t kLongNumber = 9'000'000'000'000'000'000U;
  const std::string id(32, 'i');
  const std::string who(160, 'w');
  const std::string note(200, 'n');
  const std::chrono::milliseconds time(2'000'000'000);
  Record record{.count = kTokenCountMax, .op = {id}, .note = note};
  record.holders.push_back(Holder{.token = {kLongNumber},
                                  .client = {id},
                                  .op = {id},
                                  .terms = {time, time, time, 500'000},
                                  .ticket = 2'000'000'000,
                                  .who = who});
  record.last = Departed{.token = {kLongNumber}, .client = {id}, .who = who};
  record.data = std::string(2048, 'd');
  record.data_token = {kLongNumber};
  record.plea =
      Plea{.op = {id}, .token = {kLongNumber}, .who = who, .message = note, .answer = note};
  const std::chrono::microseconds moment(9'000'000'000'000'000);
  record = *request_replacement(record, {.op = {id}, .who = who}, {moment, moment, kLongNumber},
                                Epoch{1})
                .next;
  record.gate = {GateState::moved, note};
  for (std::uint64_t step = 100; step < 420; ++step) {
    note_done(record, {DoneJob{.key = std::string(97, 'k') + std::to_string(step),
                               .token = {kLongNumber + step},
                               .at = kLongNumber,
                               .who = who}});
  }
  const std::string text = record_text(record);
  EXPECT_LE(text.size(), 12'288U);
  EXPECT_EQ(record.done.size(), 16U);
  EXPECT_LE(std::ranges::count(text, ';'), 63);
  const std::string field = text.substr(text.rfind(';') + 1);
  EXPECT_TRUE(field.starts_with("older=")) << "unknown fields must come last";
  EXPECT_EQ(field.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
                                    "._@/+-%:,="),
            std::string::npos);
  EXPECT_EQ(parse_record(text), record);
}

}  // namespace
}  // namespace dexlock::older_keys_test
