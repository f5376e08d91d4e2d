#include "cli/run/rules/holding_machine.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace dexlock::holding_machine_test {

using enum HoldingStep;
using Fate = ProgramResult::Fate;
using Steps = std::vector<HoldingStep>;

// Returns all steps of a run in which every program ends with `result`.
Steps steps_with(HoldingMachine& machine, const ProgramResult& result, bool can_record = true) {
  Steps steps;
  for (HoldingStep step = machine.next(); step != HoldingStep::exit; step = machine.next()) {
    steps.push_back(step);
    if (step == run_fence_hook || step == run_acquire_hook || step == run_command) {
      machine.on_program_ended(result);
    } else if (step == record_fence) {
      machine.on_fence_recorded(can_record);
    }
  }
  return steps;
}

TEST(HoldingMachine, FencesBeforeAnyOtherWork) {
  HoldingMachine machine({.previous = HoldingSettings::Previous::known, .has_acquire_hook = true});
  EXPECT_EQ(steps_with(machine, {}),
            (Steps{run_fence_hook, record_fence, run_acquire_hook, run_command, dismiss_sentinel,
                   note_outcome, hold_for_minimum, release}));
  EXPECT_TRUE(machine.has_succeeded());
}

TEST(HoldingMachine, AnUnnoticedExpiryGives122AndRunsTheLostHookOnce) {
  for (const Fate fate : {Fate::lost, Fate::exited}) {
    HoldingMachine machine({});
    ASSERT_EQ(machine.next(), run_command);
    machine.on_program_ended({.fate = fate});
    machine.on_unnoticed_expiry();
    EXPECT_EQ(std::ranges::count(steps_with(machine, {}), run_lost_hook), 1);
    EXPECT_EQ(machine.status().code, 122);
  }
}

TEST(HoldingMachine, StartsNothingUnlessTheFenceIsRecorded) {
  HoldingMachine machine({.previous = HoldingSettings::Previous::unknown});
  EXPECT_EQ(steps_with(machine, {}, false),
            (Steps{report_unknown_previous, record_fence, kill_leftovers, note_outcome, release}));
  EXPECT_EQ(machine.status().code, 125);
}

TEST(HoldingMachine, CountsAJobAsDoneAfterSighupButNotAfterSigterm) {
  for (const auto& [signal, step] :
       {std::pair(kSighup, note_job_done), {kSigterm, report_job_not_done}}) {
    HoldingMachine machine({.runs_once = true});
    EXPECT_EQ(steps_with(machine, {.received_signal = signal}).at(2), step);
    EXPECT_EQ(machine.status(), Termination{});
    EXPECT_EQ(machine.has_succeeded(), signal == kSighup);
  }
}

TEST(HoldingMachine, StoresNothingAfterALoss) {
  for (const auto& [fate, code] : {std::pair(Fate::lost, 121), {Fate::lost_late, 122}}) {
    HoldingMachine machine({.runs_once = true});
    EXPECT_EQ(steps_with(machine, {.fate = fate}),
              (Steps{run_command, dismiss_sentinel, run_lost_hook}));
    EXPECT_EQ(machine.status().code, code);
  }
}

TEST(HoldingMachine, DoesNotTrustTheStatusOfACommandThatItStopped) {
  for (const auto& [fate, code] : {std::pair(Fate::replaced, 120), {Fate::ran_too_long, 123}}) {
    HoldingMachine machine({});
    EXPECT_EQ(steps_with(machine, {.fate = fate}).back(), release);
    EXPECT_EQ(machine.status().code, code);
    EXPECT_FALSE(machine.has_succeeded());
  }
}

TEST(HoldingMachine, KillsTheProcessesOfAnUnsuccessfulHookBeforeTheRelease) {
  const auto status_after = [](const ProgramResult& hook, HoldingStep report) {
    HoldingMachine machine({.has_acquire_hook = true});
    EXPECT_EQ(steps_with(machine, hook),
              (Steps{run_acquire_hook, report, kill_leftovers, note_outcome, release}));
    return machine.status().shell_status();
  };
  EXPECT_EQ(status_after({.status = {.code = 1}}, report_hook_failed), 125);
  EXPECT_EQ(status_after({.fate = Fate::ran_too_long}, report_hook_failed), 125);
  EXPECT_EQ(status_after({.fate = Fate::replaced}, report_replaced), 120);
  EXPECT_EQ(status_after({.status = {.signal = kSigint}}, report_hook_interrupted), 130);
  EXPECT_EQ(status_after({.received_signal = kSigterm}, report_hook_interrupted), 143);
}

}  // namespace dexlock::holding_machine_test
