#include "protocol/session/inspecting.hpp"

#include "phase_fixture.hpp"

namespace dexlock::inspecting_test {
namespace {

using InspectingTest = PhaseTest;

TEST_F(InspectingTest, ItAsksEveryServerForTheWholeQueueAndSavesNothing) {
  EXPECT_TRUE(is<phases::Stay>(phases::Inspecting::attempt(step, attempts)));
  ASSERT_EQ(step.output.sends.size(), 3U);
  EXPECT_TRUE(std::get<Read>(step.output.sends[2].request).long_queue);
  EXPECT_TRUE(is<phases::Finish>(phases::Inspecting::on_read(step)));
  EXPECT_TRUE(reported<LockRead>());
  EXPECT_FALSE(step.output.save);
}

}  // namespace
}  // namespace dexlock::inspecting_test
