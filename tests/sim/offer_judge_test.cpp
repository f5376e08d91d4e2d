// The checker `offers` distinguishes a recorded crash from the removal of an unused handover.
#include "sim/judge/offer_judge.hpp"

#include <gtest/gtest.h>

#include "protocol/record/annotations.hpp"

namespace dexlock::sim {
namespace {

TEST(OfferJudge, ACrashCountsEvenIfAHigherTokenHasLeftBefore) {
  const Holder reader{.token = FencingToken{3}, .client = ClientId{"reader"}, .ticket = 1};
  Record base;
  base.holders = {reader};
  base.last = Departed{FencingToken{4}, ClientId{"earlier"}, EndKind::expired};
  note_hidden_departure(base, {.token = FencingToken{5}, .client = ClientId{"later"}},
                        EndKind::expired);
  ASSERT_EQ(latest_departure(base)->token.value, 5U);

  for (const bool is_recorded : {true, false}) {
    Record evicted = base;
    evicted.holders.clear();
    if (is_recorded) {
      evicted.last = Departed{reader.token, reader.client, EndKind::expired};
    }
    Findings findings;
    OfferJudge checker(findings);
    checker.on_work(reader, {});
    checker.on_evict_sent({.intent = Intent::evict, .victim = reader.token});
    checker.on_proposed({}, base);
    checker.on_stored({}, evicted, {});
    EXPECT_EQ(findings.first().has_value(), !is_recorded);
  }
}

}  // namespace
}  // namespace dexlock::sim
