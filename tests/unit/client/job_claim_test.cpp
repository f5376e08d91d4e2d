#include "client/host/job_claim.hpp"

#include <gtest/gtest.h>

namespace dexlock::job_claim_test {
namespace {

constexpr JobProcess kFirst{100, 5};
constexpr JobProcess kSecond{101, 5};
constexpr JobProcess kCall{102, 5};
constexpr JobProcess kLater{90, 6};

CallPath call_by_script(JobProcess call) { return {.processes = {call}, .subshells = {}}; }
CallPath call_in(JobProcess job, JobProcess call) {
  return {.processes = {job, call}, .subshells = {job}};
}

TEST(JobClaimTest, AJobSharesItsHoldWithNeitherItsScriptNorAnotherJob) {
  const JobClaim claim = claim_of_call(call_in(kFirst, kCall));
  EXPECT_TRUE(shares_claim(call_in(kFirst, kLater), claim));
  EXPECT_TRUE(shares_claim(call_by_script(kFirst), claim));  // The job has called exec.
  EXPECT_FALSE(shares_claim(call_in(kSecond, kLater), claim));
  EXPECT_FALSE(shares_claim(call_by_script(kLater), claim));
  EXPECT_FALSE(shares_claim({}, claim));
}

TEST(JobClaimTest, AScriptSharesItsHoldOnlyWithLaterJobs) {
  const JobClaim claim = claim_of_call(call_by_script(kCall));
  EXPECT_TRUE(shares_claim({}, claim));
  EXPECT_TRUE(shares_claim(call_by_script(kCall), claim));
  EXPECT_TRUE(shares_claim(call_in(kLater, {91, 6}), claim));
  EXPECT_FALSE(shares_claim(call_in(kSecond, kLater), claim));
}

TEST(JobClaimTest, OrdersTheProcessesOfOneTickEvenIfTheIdsWrapAround) {
  const CallPath before = call_by_script({32'767, 5});
  const CallPath after = call_by_script({300, 5});
  EXPECT_TRUE(shares_claim(after, claim_of_call(before)));
  EXPECT_FALSE(shares_claim(before, claim_of_call(after)));
}

TEST(JobClaimTest, AJobThatHasExitedLeavesItsHoldToLaterJobs) {
  const JobClaim claim = surviving_claim(claim_of_call(call_in(kSecond, kCall)),
                                         [](const JobProcess&) { return false; });
  EXPECT_TRUE(shares_claim(call_by_script(kLater), claim));
  EXPECT_FALSE(shares_claim(call_in(kFirst, kLater), claim));
}

TEST(JobClaimTest, ParsesOnlyItsOwnText) {
  const JobClaim claim = claim_of_call(call_in(kFirst, kCall));
  EXPECT_EQ(job_claim_text(claim), "100-5 102-5");
  EXPECT_EQ(parse_job_claim("100-5 102-5"), claim);
  for (const char* text : {"", "100", "100-", "-5", "100-5 ", "100-5x", "4294967296-5"}) {
    EXPECT_FALSE(parse_job_claim(text)) << text;
  }
}

}  // namespace
}  // namespace dexlock::job_claim_test
