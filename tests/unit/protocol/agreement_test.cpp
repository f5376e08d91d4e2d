#include "protocol/record/agreement.hpp"

#include <gtest/gtest.h>

#include "protocol/record/record_text.hpp"

namespace dexlock::agreement_test {
namespace {

DoneJob job(const std::string& key, std::uint64_t token) {
  return DoneJob{.key = key, .token = {token}, .at = 1'700'000'000'000, .who = "ann@web1"};
}

Record held(std::uint64_t token) {
  Record record{.count = token, .op = {"grant"}};
  record.holders.push_back(Holder{.token = {token}, .client = {"c1"}, .op = {"grant"}});
  return record;
}

Plea plea(const std::string& op) {
  return Plea{.op = {op}, .token = {}, .who = "bob@web2", .message = "please"};
}

TEST(DoneJobs, StandInTheRecordTheLatestFirst) {
  Record record = held(7);
  note_done(record, {job("2026-12-20", 5), job("v 42", 6)});
  EXPECT_EQ(record_text(record).substr(record_text(record).find(";done=")),
            ";done=v%2042:6:1700000000000:ann@web1,2026-12-20:5:1700000000000:ann@web1");
  EXPECT_EQ(parse_record(record_text(record)), record);
  EXPECT_EQ(done_job(record, "v 42")->token, FencingToken{6});
  EXPECT_EQ(done_job(record, "v"), nullptr);
  EXPECT_EQ(done_job(record, ""), nullptr);
}

TEST(DoneJobs, AreTheLatestSixteen) {
  Record record = held(40);
  for (std::uint64_t token = 1; token <= 20; ++token) {
    note_done(record, {job("k" + std::to_string(token), token)});
  }
  EXPECT_EQ(record.done.size(), kDoneJobsMax);
  EXPECT_EQ(done_job(record, "k4"), nullptr);
  EXPECT_NE(done_job(record, "k5"), nullptr);
  const Record before = record;
  note_done(record, before.done);
  EXPECT_EQ(record, before) << "those that are known already change nothing";
}

TEST(DoneJobs, OfTheLongestKeysAndNamesStillFit) {
  Record record = held(40);
  record.data = std::string(kDataBytesMax, 'd');
  record.plea = Plea{.op = {std::string(kIdBytesMax, 'o')},
                     .who = std::string(kWhoBytesMax, 'w'),
                     .message = std::string(kNoteBytesMax, 'm'),
                     .answer = std::string(kNoteBytesMax, 'a')};
  for (std::uint64_t token = 1; token <= kDoneJobsMax; ++token) {
    DoneJob longest = job(std::string(kJobKeyBytesMax - 2, 'k') + std::to_string(token + 9), token);
    longest.who = std::string(kWhoBytesMax, 'w');
    note_done(record, {longest});
  }
  EXPECT_EQ(record.done.size(), kDoneJobsMax);
  EXPECT_TRUE(can_be_read_back(record));
}

TEST(DoneJobs, AreForgottenOnDemand) {
  Record record = held(7);
  note_done(record, {job("a", 5), job("b", 6)});
  const Record without = *forget_done(record, "a", {"reset"}).next;
  EXPECT_EQ(done_job(without, "a"), nullptr);
  EXPECT_NE(done_job(without, "b"), nullptr);
  EXPECT_EQ(forget_done(without, "a", {"again"}).next, without);
  EXPECT_TRUE(forget_done(record, "", {"all"}).next->done.empty());
}

TEST(DoneJobs, KeepTheLockFromWhoeverComesForOne) {
  Record record{.count = 6, .op = {"release"}};
  note_done(record, {job("a", 6)});
  AcquireSpec spec{.claim = {.client = {"c2"}}, .op = {"want"}, .epoch = {1}, .job = "a"};
  EXPECT_EQ(acquire(record, spec).next, record);
  spec.job = "b";
  EXPECT_EQ(acquire(record, spec).next->holders.size(), 1U);
}

TEST(DoneJobs, AreStoredWithTheReleaseOfWhoDidThem) {
  ReleaseSpec spec{.client = {"c1"}, .epoch = {1}, .op = {"release"}, .done = job("a", 7)};
  const Record after = *release(held(7), spec).next;
  EXPECT_TRUE(after.is_free());
  EXPECT_NE(done_job(after, "a"), nullptr);
  spec.client = {"evicted"};
  EXPECT_EQ(done_job(*release(held(7), spec).next, "a"), nullptr);
}

TEST(Pleas, AskTheHolderAndAreAnswered) {
  const Record asked = *make_plea(held(7), plea("w1"), Epoch{1}).next;
  EXPECT_EQ(asked.plea->token, FencingToken{7});
  EXPECT_EQ(asked.holders, held(7).holders);
  EXPECT_EQ(parse_record(record_text(asked)), asked);
  EXPECT_EQ(make_plea(asked, plea("w1"), Epoch{1}).next, asked) << "its own effect";
  const Record answered = *answer_plea(asked, {7}, "until 14:30", {"say"}).next;
  EXPECT_EQ(answered.plea->answer, "until 14:30");
  EXPECT_EQ(answer_plea(asked, {8}, "x", {"say"}).declined, Declined::not_held);
  EXPECT_EQ(answer_plea(held(7), {7}, "nobody asked", {"say"}).next->op, OpId{"say"});
}

TEST(Pleas, AskNobodyWhereTheLockIsFree) {
  const Record free{.count = 7, .op = {"release"}};
  EXPECT_EQ(make_plea(free, plea("w1"), Epoch{1}).declined, Declined::not_held);
  EXPECT_EQ(make_way(free, plea("w1"), Epoch{1}).next->newer->op, OpId{"w1"}) << "others wait";
  EXPECT_TRUE(make_way(Record{}, plea("w1"), Epoch{1}).next);
}

TEST(Pleas, OfNewerWorkStandBesideTheOthers) {
  const Record asked = *make_way(held(7), plea("w1"), Epoch{1}).next;
  EXPECT_EQ(make_way(asked, plea("w1"), Epoch{1}).next, asked) << "its own effect";
  const Record both = *make_plea(asked, plea("w2"), Epoch{1}).next;
  EXPECT_EQ(both.newer->op, OpId{"w1"});
  EXPECT_EQ(both.plea->op, OpId{"w2"});
  EXPECT_EQ(parse_record(record_text(both)), both);
  Record frozen = held(7);
  frozen.gate = Gate{GateState::hold, "disk swap"};
  EXPECT_EQ(make_way(frozen, plea("w3"), Epoch{1}).declined, Declined::gate_closed);
}

TEST(Pleas, AndDoneJobsKeepWhatLaterVersionsAdd) {
  const std::string text =
      "1;n=7;o=op2;done=k:7:1:ann:more:x=1;plea=w1:7:bob:please::soon;newer=w2:7:bob:::0;zz=1";
  const auto record = parse_record(text);
  ASSERT_TRUE(record);
  EXPECT_EQ(record_text(*record), text);
  EXPECT_FALSE(parse_record("1;n=7;o=op2;done=k:7:1:ann:b ad"));
}

}  // namespace
}  // namespace dexlock::agreement_test
