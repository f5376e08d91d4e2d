#include "protocol/record/longer_terms.hpp"

#include <gtest/gtest.h>

#include <chrono>

namespace dexlock::longer_terms_test {
namespace {

using namespace std::chrono_literals;

const FencingToken kToken = make_token(Epoch{1}, 1);
const ClientId kHolder{"holder"};

AcquireSpec request_of(const ClientId& client, Mode mode = Mode::exclusive) {
  return {.claim = {client, mode}, .op = {"get"}, .epoch = Epoch{1}, .terms = {30s, 5s, 3s}};
}

Record held(Mode mode = Mode::exclusive) {
  return acquire({}, request_of(kHolder, mode)).next.value();
}

Change raise(const Record& base, const Terms& asked = {60s, 1s}) {
  return lengthen(base, kHolder, kToken, asked, lengthening_op({"1"}));
}

TEST(LongerTerms, KeepTheTokenAndLowerNeitherTime) {
  const Record after = raise(held()).next.value();
  EXPECT_EQ(after.count, 1U);
  EXPECT_EQ(after.find(kToken)->terms, (Terms{60s, 5s, 3s}));
  EXPECT_EQ(raise(after, {1s, 9s}).next.value().find(kToken)->terms, (Terms{60s, 9s, 3s}));
}

TEST(LongerTerms, MakeAnEvictionByTheEarlierTermsFail) {
  const Record before = held();
  const GrantId observed{kToken, before.find(kToken)->op};
  EXPECT_FALSE(evict(raise(before).next.value(), observed, request_of({"rival"})).next);
}

TEST(LongerTerms, DoNotBringBackAnEvictedHolder) {
  const Record evicted = evict(held(), {kToken, {"get"}}, request_of({"rival"})).next.value();
  const Change change = raise(evicted);
  EXPECT_FALSE(change.next);
  EXPECT_EQ(change.declined, Declined::not_held);
}

TEST(LongerTerms, EndTheShortLeaseOfAHandover) {
  Record handed_over = held();
  handed_over.holders.at(0).ticket = 7;
  EXPECT_FALSE(raise(handed_over).next.value().holders.at(0).ticket);
}

TEST(LongerTerms, LeaveOtherHoldersAlone) {
  const Record both = acquire(held(Mode::shared), request_of({"other"}, Mode::shared)).next.value();
  EXPECT_EQ(raise(both).next.value().holders.at(1), both.holders.at(1));
}

TEST(LongerTerms, ContinueAGrantInOneDirectionOnly) {
  const Record before = held();
  const Record after = raise(before).next.value();
  EXPECT_TRUE(continues_grant(before.holders.at(0), after.holders.at(0)));
  EXPECT_FALSE(continues_grant(after.holders.at(0), before.holders.at(0)));
  EXPECT_TRUE(lists_hold(before, after.holders.at(0)));
  Holder another_grant = after.holders.at(0);
  another_grant.op = {"again"};
  EXPECT_FALSE(lists_hold(before, another_grant));
}

}  // namespace
}  // namespace dexlock::longer_terms_test
