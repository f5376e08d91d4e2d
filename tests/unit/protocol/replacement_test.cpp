#include "protocol/record/replacement.hpp"

#include <gtest/gtest.h>

#include <chrono>

#include "protocol/record/agreement.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock::replacement_test {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::microseconds kDeployDay = 1'800'000'000s;

Record deploying() {
  Record record{.count = 7, .op = {"grant"}};
  record.holders.push_back(Holder{.token = {7}, .client = {"holder"}, .op = {"grant"}});
  return record;
}

Record with_request(const Record& base, const std::string& id, const RunOrder& order) {
  return *request_replacement(base, {.op = {id}, .who = id}, order, Epoch{1}).next;
}

TEST(Replacement, TheLaterStartWinsInEitherOrderOfArrival) {
  const Record old_first = with_request(deploying(), "old", {kDeployDay, 3s});
  EXPECT_EQ(with_request(old_first, "new", {kDeployDay + 1s, 3s}).newer->who, "new");
  const Record new_first = with_request(deploying(), "new", {kDeployDay + 1s, 2s});
  EXPECT_EQ(with_request(new_first, "old", {kDeployDay, 4s}), new_first);
  EXPECT_EQ(new_first.newer->token, FencingToken{7});
  EXPECT_EQ(parse_record(record_text(new_first)), new_first);
}

TEST(Replacement, AFastClockDoesNotBlockLaterRuns) {
  const Record record = with_request(deploying(), "fast", {kDeployDay + 1h, 5ms});
  EXPECT_FALSE(has_newer_run(record, {kDeployDay + 10s, 2s}));
  EXPECT_TRUE(has_newer_run(record, {kDeployDay - 1min, 70s})) << "it waited through an outage";
}

TEST(Replacement, ASmallClockErrorDoesNotReorderRunsAfterAnOutage) {
  const Record record = with_request(deploying(), "new", {kDeployDay + 750ms, 2300ms});
  EXPECT_TRUE(has_newer_run(record, {kDeployDay, 3001ms}));
}

TEST(Replacement, NumbersComeBeforeTimes) {
  const Record record = with_request(deploying(), "b42", {kDeployDay, 1s, 42});
  EXPECT_TRUE(has_newer_run(record, {kDeployDay + 1h, 1s, 41}));
  EXPECT_FALSE(has_newer_run(record, {kDeployDay - 1h, 2h, 43}));
  EXPECT_FALSE(has_newer_run(record, {kDeployDay + 1h, 1s, 42}));
  EXPECT_FALSE(has_newer_run(record, {kDeployDay + 1h, 1s}));
  Record migrated;
  inherit_order_number(migrated, record);
  EXPECT_TRUE(has_newer_run(migrated, {kDeployDay + 1h, 1s, 41}));
}

TEST(Replacement, ARequestWithoutValidTimesCountsAsOlder) {
  Record record = *make_way(deploying(), {.op = {"released"}}, Epoch{1}).next;
  EXPECT_FALSE(has_newer_run(record, {kDeployDay, 1h}));
  Plea malformed = *record.newer;
  set_extra_texts(malformed, {"start=18446744073709551615", "age=x"});
  record.newer = malformed;
  EXPECT_FALSE(has_newer_run(record, {kDeployDay, 1h}));
}

TEST(Replacement, StopsNoHolderUntilTheFreezeIsOver) {
  Record frozen = deploying();
  frozen.gate = {GateState::hold, "weekend"};
  Record record = with_request(frozen, "new", {kDeployDay, 1s});
  EXPECT_EQ(record.gate, frozen.gate);
  EXPECT_EQ(record.newer->token, FencingToken{});
  const ReleaseSpec spec{.epoch = {1}, .op = {"address"}};
  EXPECT_FALSE(address_replacement(record, {"new"}, {"me"}, spec).next);
  record.gate = {};
  EXPECT_EQ(address_replacement(record, {"new"}, {"me"}, spec).next->newer->token, FencingToken{7});
  EXPECT_FALSE(address_replacement(record, {"other"}, {"me"}, spec).next);
  EXPECT_FALSE(address_replacement(record, {"new"}, {"holder"}, spec).next)
      << "it would stop itself";
}

}  // namespace
}  // namespace dexlock::replacement_test
