// The stop logic of `run` under pauses, signals and the usual faults.
#include <gtest/gtest.h>

#include "sim/campaign.hpp"

namespace dexlock::sim::stopping_test {

TEST(Stopping, CommandsNeverOverlapAndResultsAreTrueOnAnyStore) {
  Counts counts;
  for (MixLimits limits :
       {MixLimits{}, MixLimits{.etcd = true}, MixLimits{.cas = CasFlavor::postgresql},
        MixLimits{.cas = CasFlavor::kubernetes}}) {
    limits.only_stopping = true;
    Campaign campaign(limits);
    for (std::uint64_t seed = 1; seed <= (limits.has_external_store() ? 40U : 200U); ++seed) {
      ASSERT_TRUE(campaign.run(seed)) << "seed " << seed << ": " << campaign.finding()->text << '\n'
                                      << seed_text(seed, limits);
    }
    counts.add_all(campaign.counts());
  }
  for (const Seen what :
       {Seen::run_pauses, Seen::run_signals, Seen::run_suspends, Seen::run_hooks, Seen::run_fences,
        Seen::sentinels_killed, Seen::work_stopped_by_guard, Seen::runs_succeeded, Seen::runs_lost,
        Seen::runs_late, Seen::runs_too_long, Seen::runs_replaced, Seen::outcomes}) {
    EXPECT_GT(counts.of(what), 0U) << kSeenNames[static_cast<std::size_t>(what)];
  }
}

}  // namespace dexlock::sim::stopping_test
