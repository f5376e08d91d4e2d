#include "client/ops/sealed_merge.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "client/backends/ssh/sealed_files_reader.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/sealed_text.hpp"

namespace dexlock::sealed_merge_test {
namespace {

using ::testing::ElementsAre;

// The lock's value is its round, as text.
SealedRecord sound(const std::string& name, std::uint32_t round) {
  Durable durable = absent_record(Epoch{1});
  durable.accepted.round = round;
  durable.promised = durable.accepted;
  durable.value = Record{.op = OpId{"op"}, .data = std::to_string(round)};
  return {.name = name, .durable = durable, .tickets = {}};
}

SealedRecord damaged(const std::string& name) {
  return {.name = name, .durable = {}, .tickets = {}, .damaged = true};
}

class SealedMergeOfThree : public ::testing::Test {
 protected:
  SealedMergeOfThree() {
    for (std::size_t source = 0; source < 3; ++source) merge_.expect(source);
  }
  void add(std::size_t source, std::vector<SealedRecord> records, bool more = false) {
    merge_.add(source, {.records = std::move(records), .more = more});
  }
  // Returns NAME=VALUE for each record that is ready.
  std::vector<std::string> merged() {
    std::vector<std::string> lines;
    while (const auto record = merge_.next()) {
      EXPECT_EQ(parse_durable(durable_text(record->durable)), record->durable);
      const Record& value = *record->durable.value;
      lines.push_back(record->name + '=' + value.data +
                      (value.gate.state == GateState::hold ? " frozen" : ""));
    }
    return lines;
  }

  SealedMerge merge_{3, Epoch{1}, Epoch{2}};
};

TEST_F(SealedMergeOfThree, ALockWaitsUntilAMajorityHasBeenReadThatFar) {
  add(0, {sound("a", 1), sound("c", 1)});
  EXPECT_THAT(merged(), ElementsAre());
  add(1, {sound("a", 2), sound("b", 2)}, true);
  EXPECT_THAT(merged(), ElementsAre("a=2", "b=2"));
  EXPECT_FALSE(merge_.finished());
  EXPECT_EQ(merge_.resume_after(2), "b") << "a slow server skips what is already merged";
  add(1, {sound("c", 3)});
  EXPECT_THAT(merged(), ElementsAre("c=3"));
  EXPECT_TRUE(merge_.finished());
}

TEST_F(SealedMergeOfThree, AnotherServerTakesOverFromOneThatFails) {
  add(0, {sound("a", 1), sound("b", 1)});
  add(1, {sound("a", 2)}, true);
  merge_.give_up(1);
  EXPECT_THAT(merged(), ElementsAre("a=2"));
  add(2, {sound("a", 2), sound("b", 5)});
  EXPECT_THAT(merged(), ElementsAre("b=5"));
  EXPECT_TRUE(merge_.finished());
}

TEST_F(SealedMergeOfThree, ADamagedCopyIsReplacedByThatOfTheThirdServer) {
  add(0, {sound("a", 1)});
  add(1, {damaged("a")});
  EXPECT_THAT(merged(), ElementsAre());
  EXPECT_THAT(merge_.awaited(), ElementsAre(2));
  add(2, {sound("a", 2)});
  EXPECT_THAT(merged(), ElementsAre("a=2"));
  EXPECT_THAT(merge_.frozen(), ElementsAre());
}

TEST_F(SealedMergeOfThree, OnlyTheLocksThatNoMajorityCanReadAreFrozen) {
  merge_.give_up(2);
  add(0, {sound("a", 1), damaged("b"), sound("d", 1)});
  add(1, {damaged("a"), damaged("b"), damaged("c"), sound("d", 2)});
  EXPECT_THAT(merged(), ElementsAre("a=1 frozen", "b= frozen", "c= frozen", "d=2"));
  EXPECT_THAT(merge_.frozen(), ElementsAre("a", "b", "c"));
}

TEST_F(SealedMergeOfThree, ADamagedLockWithALongNameIsMatchedByItsFileName) {
  const std::string known(200, 'a');
  const std::string unknown(200, 'b');
  merge_.give_up(2);
  add(0, {sound(known, 1)});
  add(1, {damaged('/' + key_file_name(known)), damaged('/' + key_file_name(unknown))});
  EXPECT_THAT(merged(), ElementsAre(known + "=1 frozen"));
  EXPECT_TRUE(merge_.finished());
  EXPECT_THAT(merge_.unnamed(), ElementsAre(key_file_name(unknown)));
}

TEST(SealedFilesReader, ReportsEachUnreadableLockOnItsOwn) {
  const std::string value = durable_text(sound("", 1).durable);
  SealedFilesReader reader("server", "");
  const std::vector<std::string> lines{"k a 0-w",
                                       "k b 0-w",
                                       "k c -",
                                       "k d 0-wz0123456789abcdef",
                                       "v a " + value + " end",
                                       "v x " + value + " end",
                                       "v d " + value + " end",
                                       "v -"};
  for (const std::string& line : lines) EXPECT_FALSE(reader.on_result(line));
  const auto records = std::get<SealedRecords>(*reader.on_result(". 4")).records;
  std::vector<std::string> found;
  const auto sent = parse_sealed(sealed_text(records));
  for (const SealedRecord& one : *sent) found.push_back(one.name + (one.damaged ? "!" : ""));
  EXPECT_THAT(found, ElementsAre("a", "b!", "c!", "d!"));
}

}  // namespace
}  // namespace dexlock::sealed_merge_test
