#include "cli/run/rules/guardian_machine.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "cli/run/rules/stop_deadline.hpp"

namespace dexlock::guardian_machine_test {

using namespace std::chrono_literals;
using Kind = GuardianStep::Kind;
using Fate = ProgramResult::Fate;
using Signals = std::vector<int>;

// The lease lasts 100 s, so the stop signal is due at 90 s and SIGKILL at 96 s. With a stop timeout
// of 100 s, SIGKILL is due at 190 s.
struct Driver {
  explicit Driver(GuardianSettings settings = {}) : machine(with_lease(settings)) {}

  static GuardianSettings with_lease(GuardianSettings settings) {
    settings.terms.lease = 100s;
    return settings;
  }

  // Runs the machine until it waits or has finished, and returns that step.
  GuardianStep run_at(Nanoseconds at) {
    present = std::max(present, at);
    steps.clear();
    while (true) {
      if (steps.size() == interrupt_before && interruption) {
        std::exchange(interruption, nullptr)();
      }
      const GuardianStep step = steps.emplace_back(machine.next());
      if (step.kind == Kind::wait || step.kind == Kind::finish || step.kind == Kind::suspend_self) {
        return step;
      }
      answer(step);
    }
  }

  void answer(const GuardianStep& step) {
    if (step.kind == Kind::read_clock) {
      machine.on_clock({present, present});
    } else if (step.kind == Kind::read_lease) {
      machine.on_lease(!is_broken && present - renewed_at < 100s, present - renewed_at);
    } else if (step.kind == Kind::read_program) {
      machine.on_program(program);
      program.was_suspended = false;
    } else if (step.kind == Kind::read_signals) {
      for (const int signal : std::exchange(received, {})) {
        machine.on_signal(signal);
      }
    } else if (step.kind == Kind::read_survivors) {
      machine.on_survivors(has_survivors);
    } else if (step.kind == Kind::read_workers) {
      machine.on_survivors(has_workers);
    } else if (step.kind == Kind::signal_workers) {
      sent_to_workers.push_back(step.signal);
    } else if (step.kind == Kind::arm_watchdog) {
      machine.on_watchdog_armed(60s);
    } else if (step.kind == Kind::signal_all) {
      sent.push_back(step.signal);
    } else if (step.kind == Kind::publish_deadlines) {
      deadlines.push_back(machine.kill_deadline().boot);
    }
  }

  void exit_at(Nanoseconds at) { program = {.has_ended = true, .ended_at = {at, at}}; }
  void fail_with_workers_at(Nanoseconds at) {
    exit_at(at);
    program.status.code = 3;
    has_survivors = has_workers = true;
  }
  [[nodiscard]] bool did(Kind kind) const {
    return std::ranges::count(steps, kind, &GuardianStep::kind) > 0;
  }
  bool does_at(Nanoseconds at, Kind kind) {
    run_at(at);
    return did(kind);
  }
  Fate fate_at(Nanoseconds at) {
    EXPECT_EQ(run_at(at).kind, Kind::finish);
    return machine.result().fate;
  }

  GuardianMachine machine;
  Nanoseconds present{};
  Nanoseconds renewed_at{};
  bool is_broken = false;
  ProgramReport program;
  bool has_survivors = false;
  bool has_workers = false;
  Signals received;
  std::size_t interrupt_before = 0;
  std::function<void()> interruption;

  std::vector<GuardianStep> steps;
  Signals sent;
  Signals sent_to_workers;
  std::vector<Nanoseconds> deadlines;
};

// Lets `event` happen before each step of the round at `at` in turn, and then calls `check`.
void interrupt_each_step(Nanoseconds at, const std::function<void(Driver&)>& event,
                         const std::function<void(Driver&)>& check) {
  for (std::size_t step = 0;; ++step) {
    SCOPED_TRACE(step);
    Driver run;
    run.run_at(0s);
    run.interrupt_before = step;
    run.interruption = [&] { event(run); };
    run.run_at(at);
    if (run.interruption) {
      return;
    }
    run.run_at(at);
    check(run);
  }
}

TEST(GuardianMachine, StartsNothingOnceTheStopSignalIsDue) {
  EXPECT_TRUE(Driver().does_at(89s, Kind::start));
  EXPECT_FALSE(Driver().does_at(90s, Kind::start));
  EXPECT_EQ(Driver().fate_at(90s), Fate::too_late);
}

TEST(GuardianMachine, PassesRenewalsOnAndLeavesDaemonsAlone) {
  Driver run;
  EXPECT_EQ(run.run_at(0s).until, 20s);
  run.renewed_at = 20s;
  run.run_at(21s);
  EXPECT_EQ(run.deadlines.back(), 116s);
  EXPECT_EQ(run.machine.work_deadline(), 110s);
  run.exit_at(30s);
  run.has_survivors = run.has_workers = true;
  EXPECT_EQ(run.fate_at(30s), Fate::exited);
  EXPECT_EQ(run.sent, Signals{});
}

TEST(GuardianMachine, StopsOnlyTheWorkersOfAFailedProgramAndKeepsItsStatus) {
  Driver run({.time_limit = 12s});
  run.run_at(0s);
  run.fail_with_workers_at(10s);
  run.run_at(10'999ms);
  EXPECT_EQ(run.sent_to_workers, Signals{});
  run.run_at(11s);
  run.renewed_at = 15s;
  EXPECT_GE(run.run_at(16s).until, 16s + 20ms);
  EXPECT_EQ(run.deadlines.back(), 111s);
  EXPECT_EQ(run.sent_to_workers, Signals{kSigterm});
  run.run_at(17s);
  EXPECT_EQ(run.sent_to_workers, (Signals{kSigterm, kSigkill}));
  run.has_workers = false;
  EXPECT_EQ(run.fate_at(18s), Fate::exited);
  EXPECT_EQ(run.machine.result().status.code, 3);
  EXPECT_EQ(run.sent, Signals{});
}

TEST(GuardianMachine, TreatsAnInterruptedProgramAsFailed) {
  for (const int signal : {kSigterm, kSighup}) {
    Driver run;
    run.run_at(0s);
    run.received = {signal};
    run.exit_at(10s);
    run.has_workers = true;
    EXPECT_EQ(run.does_at(11s, Kind::signal_workers), signal == kSigterm);
  }
}

TEST(GuardianMachine, StopsDaemonsTooIfTheLockIsLostWhileWorkersRemain) {
  Driver run;
  run.run_at(0s);
  run.fail_with_workers_at(89s);
  run.run_at(89s);
  EXPECT_TRUE(run.does_at(90s, Kind::report_loss));
  run.has_workers = false;
  EXPECT_EQ(run.run_at(96s).kind, Kind::wait);
  EXPECT_EQ(run.sent, (Signals{kSigterm, kSigkill}));
  run.has_survivors = false;
  EXPECT_EQ(run.fate_at(97s), Fate::lost);
}

TEST(GuardianMachine, SignalsAndThenKillsDespiteALateRenewal) {
  for (const auto& [gone_at, fate] : {std::pair(100s, Fate::lost), {101s, Fate::lost_late}}) {
    Driver run;
    EXPECT_LE(run.run_at(80s).until, 90s);
    EXPECT_TRUE(run.does_at(90s, Kind::report_loss));
    run.renewed_at = 80s;
    run.exit_at(91s);
    run.has_survivors = true;
    run.run_at(95s);
    EXPECT_EQ(run.sent, Signals{kSigterm});
    EXPECT_EQ(run.machine.work_deadline(), 0s);
    run.run_at(96s);
    EXPECT_EQ(run.sent, (Signals{kSigterm, kSigkill}));
    run.has_survivors = false;
    EXPECT_EQ(run.fate_at(gone_at), fate);
  }
}

TEST(GuardianMachine, StopsImmediatelyWhenTheLockIsBroken) {
  Driver run({.stop_signal = kSigint});
  run.run_at(0s);
  run.is_broken = true;
  run.run_at(1s);
  EXPECT_EQ(run.sent, Signals{kSigint});
}

TEST(GuardianMachine, NoPauseMovesTheDeadline) {
  for (const Nanoseconds at : {10s, 90s}) {
    interrupt_each_step(
        at, [](Driver& run) { run.present += 50s; },
        [&](Driver& run) {
          EXPECT_EQ(std::ranges::min(run.deadlines), 96s);
          EXPECT_EQ(std::ranges::max(run.deadlines), 96s);
          EXPECT_EQ(run.machine.has_lost_lock(), at == 90s);
        });
  }
}

TEST(GuardianMachine, NoPauseHidesATimelyExitOrTheSignalThatCausedIt) {
  const auto stop_service = [](Driver& run) {
    run.received = {kSigterm, kSighup};
    run.exit_at(11s);
    run.present = 500s;
  };
  interrupt_each_step(10s, stop_service, [](Driver& run) {
    EXPECT_EQ(run.fate_at(500s), Fate::exited);
    EXPECT_EQ(run.machine.result().received_signal, kSigterm);
  });
}

TEST(GuardianMachine, NoPauseHidesThatTheSentinelKilledInTime) {
  const auto sleep_through_kill = [](Driver& run) {
    run.exit_at(96s);
    run.program.was_overdue = true;
    run.present = 500s;
  };
  interrupt_each_step(90s, sleep_through_kill,
                      [](Driver& run) { EXPECT_EQ(run.fate_at(500s), Fate::lost); });
}

TEST(GuardianMachine, StopsTheDaemonsOfAProgramThatExitedAfterTheLease) {
  Driver run({.terms = {.stop = 100s}});
  run.run_at(0s);
  run.exit_at(110s);
  run.has_survivors = true;
  EXPECT_EQ(run.run_at(120s).kind, Kind::wait);
  EXPECT_EQ(run.sent, Signals{kSigterm});
}

TEST(GuardianMachine, DoesNotAssumeThatTheDaemonsOfALateProgramStoppedInTime) {
  for (const bool left_processes : {false, true}) {
    Driver run({.terms = {.stop = 100s}});
    run.run_at(0s);
    run.exit_at(110s);
    run.program.left_processes = left_processes;
    EXPECT_EQ(run.fate_at(500s), left_processes ? Fate::lost_late : Fate::lost);
  }
}

TEST(GuardianMachine, AppliesTheTimeLimitToTheCommandFirstIfAsked) {
  Driver run({.time_limit = 5s, .signals_command_alone = true});
  EXPECT_EQ(run.run_at(0s).until, 5s);
  EXPECT_TRUE(run.does_at(5s, Kind::signal_command));
  EXPECT_FALSE(run.does_at(6s, Kind::signal_command));
  EXPECT_EQ(run.sent, Signals{});
  run.exit_at(7s);
  run.has_survivors = true;
  run.run_at(7s);
  run.run_at(11s);
  EXPECT_EQ(run.sent, (Signals{kSigterm, kSigkill}));
  run.has_survivors = false;
  EXPECT_EQ(run.fate_at(12s), Fate::ran_too_long);
}

TEST(GuardianMachine, YieldsToANewerRunOnlyIfItIsReplaceable) {
  for (const bool is_replaceable : {false, true}) {
    Driver run({.is_replaceable = is_replaceable});
    run.machine.on_release_request("newer", true);
    run.machine.on_release_request("operator", false);
    run.run_at(0s);
    run.exit_at(1s);
    EXPECT_EQ(run.fate_at(1s), is_replaceable ? Fate::replaced : Fate::exited);
    EXPECT_EQ(run.machine.result().replaced_by, is_replaceable ? "newer" : "");
  }
}

TEST(GuardianMachine, KillsTheOrphansOfADeadSentinelWithoutABusyLoop) {
  Driver run({.time_limit = 5s});
  run.run_at(0s);
  run.exit_at(1s);
  run.program.sentinel_died = run.has_survivors = true;
  EXPECT_EQ(run.run_at(6s).until, 6s + 20ms);
  EXPECT_EQ(run.sent, Signals{kSigkill});
  run.is_broken = true;
  EXPECT_TRUE(run.does_at(7s, Kind::report_loss));
}

TEST(GuardianMachine, ContinuesASuspendedProgramOnlyWhileTheLeaseLasts) {
  Driver run;
  run.program.was_suspended = true;
  EXPECT_TRUE(run.does_at(0s, Kind::suspend_self));
  EXPECT_TRUE(run.does_at(10s, Kind::continue_all));
  run.program.was_suspended = true;
  EXPECT_TRUE(run.does_at(11s, Kind::suspend_self));
  EXPECT_FALSE(run.does_at(97s, Kind::continue_all));
  EXPECT_EQ(run.sent, Signals{kSigkill});
}

TEST(GuardianMachine, FeedsTheWatchdogOnlyIfItWouldStillResetInTime) {
  Driver run({.has_watchdog = true});
  EXPECT_EQ(run.run_at(30s).until, 40s - 20ms);
  EXPECT_TRUE(run.does_at(40s, Kind::feed_watchdog));
  EXPECT_FALSE(run.does_at(41s, Kind::feed_watchdog));
  EXPECT_EQ(Driver({.has_watchdog = true}).fate_at(41s), Fate::too_late);
}

TEST(GuardianMachine, StartsTheDegradedHookOnceForEachOutage) {
  Driver run({.has_degraded_hook = true});
  EXPECT_TRUE(run.does_at(40s, Kind::start_degraded_hook));
  EXPECT_FALSE(run.does_at(50s, Kind::start_degraded_hook));
  run.renewed_at = 50s;
  EXPECT_FALSE(run.does_at(60s, Kind::start_degraded_hook));
  EXPECT_TRUE(run.does_at(90s, Kind::start_degraded_hook));
}

TEST(GuardianMachine, RunsOneWantedHookAtATime) {
  Driver run({.has_wanted_hook = true});
  run.machine.on_release_request("first", false);
  EXPECT_TRUE(run.does_at(0s, Kind::start_wanted_hook));
  run.machine.on_release_request("second", false);
  EXPECT_FALSE(run.does_at(1s, Kind::start_wanted_hook));
  run.machine.on_wanted_hook_ended();
  EXPECT_TRUE(run.does_at(2s, Kind::start_wanted_hook));
}

TEST(StopDeadline, PassesOnEitherClockAndAllowsForASlowTimer) {
  EXPECT_EQ(time_to_deadline({100s, 100s}, {90s, 100s}), 0s);
  EXPECT_EQ(time_to_deadline({100s, 100s}, {100s, 1s}), 0s);
  EXPECT_LE(sleep_before_deadline({100s, 100s}, {}), 90s);
}

}  // namespace dexlock::guardian_machine_test
