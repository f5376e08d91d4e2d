#include "failover/rules/emergency_stop.hpp"

#include <gmock/gmock.h>

namespace dexlock::emergency_stop_test {
namespace {

using namespace std::chrono_literals;
using Lines = std::vector<std::string>;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

PackageStep script(const std::string& name) {
  return {.label = name, .words = {name, "stop"}, .settings = {}, .limit = 30s};
}

PackageStep unit(const std::string& name) {
  return {.label = name, .words = {"systemctl", "stop", "--", name}, .settings = {}, .limit = 30s};
}

// The processes are due to be killed at 10 s.
class EmergencyRules : public ::testing::Test {
 protected:
  Lines begin(std::vector<PackageStep> steps, std::optional<PackageStep> fence = {}) {
    stop.emplace(Will{std::move(steps), std::move(fence)}, Lines{}, 10s);
    return actions();
  }

  // Returns one line for each action. A command is followed by its limit in milliseconds.
  Lines actions() {
    Lines lines;
    while (const auto action = stop->next(now)) {
      if (const auto* run = std::get_if<ProcessAction::Run>(&*action)) {
        lines.push_back(run->step.label + ' ' + std::to_string(run->step.limit / 1ms));
      } else if (const auto* kill = std::get_if<ProcessAction::Kill>(&*action)) {
        lines.emplace_back(kill->includes_tree ? "kill" : "kill unit");
      } else {
        lines.emplace_back("sweep");
        stop->on_swept(has_process ? SweepResult(std::unexpect, "stuck") : SweepResult(), now);
      }
    }
    return lines;
  }

  Lines end_command(int status, const std::string& output = "") {
    stop->on_command_ended({.timed_out = false, .status = status, .output = output}, now);
    return actions();
  }

  Lines time_out_at(Nanoseconds time) {
    now = time;
    stop->on_command_ended({.timed_out = true, .status = 137, .output = ""}, now);
    return actions();
  }

  Nanoseconds now{};
  bool has_process = false;
  std::optional<EmergencyStop> stop;
};

TEST_F(EmergencyRules, AHungCommandLeavesTimeForTheNextOne) {
  EXPECT_THAT(begin({script("server"), script("address")}), ElementsAre("server 5000"));
  EXPECT_THAT(time_out_at(5s), ElementsAre("kill", "address 5000"));
  EXPECT_THAT(end_command(0), ElementsAre("server 2500"));
  end_command(0);
  EXPECT_THAT(end_command(0), ElementsAre("sweep"));
  EXPECT_TRUE(stop->is_over());
  EXPECT_EQ(stop->error(), "");
}

TEST_F(EmergencyRules, AFailedStopOfAResourceThatIsDownIsHarmless) {
  begin({script("server")});
  now = 9s;
  EXPECT_THAT(end_command(1), ElementsAre("status check after server 1000"));
  EXPECT_THAT(end_command(1), ElementsAre("sweep"));
  EXPECT_EQ(stop->error(), "");
}

TEST_F(EmergencyRules, TheSameErrorAfterAKillLeadsToTheFence) {
  begin({script("server")}, script("fence"));
  end_command(1);
  EXPECT_THAT(end_command(0), ElementsAre("kill", "server 10000"));
  EXPECT_THAT(end_command(1), ElementsAre("kill", "kill", "fence 30000"));
  end_command(2);
  EXPECT_TRUE(stop->is_over());
  EXPECT_EQ(stop->error(), "server exited with status 1; the fence command exited with status 2");
}

TEST_F(EmergencyRules, ALateStopIsReplacedByTheFence) {
  now = 10s;
  EXPECT_THAT(begin({script("server")}, script("fence")), ElementsAre("kill", "fence 30000"));
  end_command(0);
  EXPECT_TRUE(stop->is_over());
  EXPECT_EQ(stop->error(), "");
}

TEST_F(EmergencyRules, ALateStopStillRunsWithoutAFence) {
  now = 10s;
  EXPECT_THAT(begin({script("server")}), ElementsAre("server 30000"));
}

TEST_F(EmergencyRules, ALateUnitIsKilledFirst) {
  now = 10s;
  EXPECT_THAT(begin({unit("web")}, script("fence")), ElementsAre("kill unit", "web 500"));
}

TEST_F(EmergencyRules, AKilledUnitIsCheckedUntilItIsDown) {
  begin({unit("web")});
  EXPECT_THAT(time_out_at(10s), ElementsAre("kill unit", "status check after web 2000"));
  EXPECT_THAT(end_command(3, "deactivating"), ElementsAre("kill unit"));
  now = stop->wake_time().value();
  EXPECT_THAT(actions(), ElementsAre("status check after web 1900"));
  EXPECT_THAT(end_command(3, "failed"), ElementsAre("sweep"));
}

TEST_F(EmergencyRules, AProcessThatSurvivesTheSweepFailsTheStop) {
  has_process = true;
  begin({script("server")});
  EXPECT_THAT(end_command(0), ElementsAre("sweep"));
  EXPECT_THAT(actions(), IsEmpty());
  EXPECT_FALSE(stop->is_over());
  now = 5s;
  EXPECT_THAT(actions(), ElementsAre("sweep", "kill"));
  EXPECT_TRUE(stop->is_over());
  EXPECT_EQ(stop->error(), "stuck");
}

}  // namespace
}  // namespace dexlock::emergency_stop_test
