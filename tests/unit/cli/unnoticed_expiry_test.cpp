#include "cli/run/unnoticed_expiry.hpp"

#include <gtest/gtest.h>

namespace dexlock::unnoticed_expiry_test {

using enum ExpiryEvidence;

HoldStatus hold_of(std::uint64_t token, const char* how) {
  return {.token = token, .who = "", .from = {}, .to = {}, .how = how};
}

TEST(UnnoticedExpiry, TheHoldsOwnEntryDecides) {
  EXPECT_EQ(expiry_evidence({hold_of(8, "holding"), hold_of(7, "expired")}, 7), expired);
  EXPECT_EQ(expiry_evidence({hold_of(8, "expired"), hold_of(7, "broken")}, 7), none);
  EXPECT_EQ(expiry_evidence({hold_of(8, "released"), hold_of(7, "holding")}, 7), none);
}

TEST(UnnoticedExpiry, WithoutThatEntryALaterHolderMustHaveFinished) {
  EXPECT_EQ(expiry_evidence({hold_of(9, "holding"), hold_of(8, "released")}, 7), overtaken);
  EXPECT_EQ(expiry_evidence({hold_of(8, "expired"), hold_of(7, "ended")}, 7), overtaken);
  EXPECT_EQ(expiry_evidence({hold_of(8, "holding"), hold_of(7, "ended")}, 7), none);
  EXPECT_EQ(expiry_evidence({hold_of(6, "expired")}, 7), none);
}

}  // namespace dexlock::unnoticed_expiry_test
