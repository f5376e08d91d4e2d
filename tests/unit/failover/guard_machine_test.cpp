#include "failover/rules/guard_machine.hpp"

#include <gmock/gmock.h>

#include <array>

namespace dexlock::guard_machine_test {
namespace {

using namespace std::chrono_literals;
using Lines = std::vector<std::string>;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

PackageStep command(const std::string& verb) {
  return {.label = verb, .words = {"service", verb}, .settings = {}, .limit = 60s};
}

StepEnd exited(int status) { return {.timed_out = false, .status = status, .output = ""}; }

// The timeout and the stop timeout are 10 s. The stop therefore begins at a lease age of 9 s, and
// the processes are killed at 19 s.
class GuardRules : public ::testing::Test {
 protected:
  GuardRules() {
    connect();
    receive({"lease", "10000", "10000", "failover/web", "web on a", ""});
    receive(words_of(Will{.stop = {command("stop")}, .fence = {}}));
  }

  [[nodiscard]] GuardReading reading() const {
    return {.now = now,
            .lease_age = now - renewed_at,
            .is_lease_valid = !is_broken && now - renewed_at < 10s,
            .is_supervisor_connected = is_connected};
  }

  std::string carry_out(const ProcessAction::Any& action) {
    if (const auto* run = std::get_if<ProcessAction::Run>(&action)) {
      last_run = *run;
      return "run " + run->step.label;
    }
    if (const auto* sweep = std::get_if<ProcessAction::Sweep>(&action)) {
      swept_units = sweep->units;
      machine.on_swept(has_process ? SweepResult(std::unexpect, "stuck") : SweepResult(), now);
      return "sweep";
    }
    return "kill";
  }

  // Carries out all actions, and returns one line for each, except for "term" messages.
  Lines actions() {
    constexpr std::array kNames{"acquire", "cancel",     "release", "drop", "report loss",
                                "open",    "feed",       "disarm",  "",     "abort",
                                "",        "disconnect", "log"};
    static_assert(kNames.size() == std::variant_size_v<GuardAction::Any>);
    Lines lines;
    while (const auto action = machine.next(reading())) {
      const auto* send = std::get_if<GuardAction::Send>(&*action);
      if (const auto* process = std::get_if<ProcessAction::Any>(&*action)) {
        lines.push_back(carry_out(*process));
      } else if (send == nullptr) {
        lines.emplace_back(kNames[action->index()]);
      } else if (send->words.front() == "term") {
        terms.push_back(send->words[1]);
      } else {
        std::string& line = lines.emplace_back();
        for (const std::string& word : send->words) {
          line += word + ',';
        }
      }
    }
    return lines;
  }

  Lines advance(Nanoseconds span = 0s) {
    now += span;
    machine.advance(reading());
    return actions();
  }
  Lines advance_with_renewal(Nanoseconds span) {
    renewed_at = now + span;
    return advance(span);
  }
  Lines receive(const Words& words) {
    machine.on_message(words, reading());
    return actions();
  }
  Lines connect() {
    is_connected = true;
    machine.on_supervisor_connected(now);
    return receive({"hello", "1"});
  }
  Lines acquire() {
    receive({"seek"});
    renewed_at = now;
    machine.on_acquired(7, reading());
    return actions();
  }
  void acquire_with_watchdog() {
    receive({"lease", "10000", "10000", "failover/web", "web on a", "/dev/watchdog"});
    acquire();
    machine.on_watchdog_opened(16s, reading());
    actions();
  }
  Lines request(const std::string& mode, const std::vector<PackageStep>& steps) {
    Words words{"run", "1", mode};
    for (const PackageStep& step : steps) {
      append_step(words, step);
    }
    machine.on_message(words, reading());
    return advance();
  }
  Lines end_command(int status) {
    machine.on_command_ended(exited(status), now);
    return advance();
  }
  // Lets an emergency stop fail while the lease remains valid.
  Lines fail_to_stop() {
    is_connected = false;
    advance();
    advance_with_renewal(10s);
    end_command(1);
    end_command(0);  // The status check finds the service running.
    return end_command(1);
  }

  Nanoseconds now = 100s;
  Nanoseconds renewed_at{};
  bool is_broken = false;
  bool is_connected = false;
  bool has_process = false;
  ProcessAction::Run last_run;
  std::set<std::string> swept_units;
  Lines terms;
  GuardMachine machine{{"MARK", "/group", "42"}, {}, now};
};

TEST_F(GuardRules, MessagesHaveTheFormatOfEarlierReleases) {
  EXPECT_THAT(connect(), ElementsAre("hello,1,MARK,/group,0,42,0,0,9000000000,19000000000,"));
  EXPECT_THAT(acquire(), ElementsAre("granted,7,100000000000,9000000000,19000000000,"));
  EXPECT_THAT(connect(),
              ElementsAre("hello,1,MARK,/group,0,42,7,100000000000,9000000000,19000000000,"));
  EXPECT_THAT(receive({"release"}), ElementsAre("release"));
  machine.on_released(reading());
  EXPECT_THAT(actions(), ElementsAre("released,"));
}

TEST_F(GuardRules, AnUnknownOrMalformedMessageClosesTheConnection) {
  for (const Words& words : {Words{"dance"}, Words{"lease", "x", "1", "", "", ""},
                             Words{"run", "1", "start", "label"}, Words{"kill"}, Words{"will"}}) {
    EXPECT_THAT(receive(words), ElementsAre("log", "disconnect")) << words.front();
  }
}

TEST_F(GuardRules, EachRenewalIsReportedOnce) {
  acquire();
  advance();
  advance(1s);
  advance_with_renewal(1s);
  EXPECT_THAT(terms, ElementsAre("100000000000", "102000000000"));
}

TEST_F(GuardRules, AStartNeedsTheLeaseButAStopDoesNot) {
  EXPECT_THAT(request("start", {command("start")}),
              ElementsAre("ran,1,0,1,the lock is no longer held,"));
  EXPECT_THAT(request("stop", {command("stop")}), ElementsAre("run stop"));
  EXPECT_EQ(last_run.not_after, std::nullopt);
}

TEST_F(GuardRules, AStartMustBeginBeforeTheStopIsDue) {
  acquire();
  advance(2s);
  EXPECT_THAT(request("start", {command("start")}), ElementsAre("run start"));
  EXPECT_EQ(last_run.not_after, Nanoseconds(109s));
  EXPECT_THAT(last_run.environment, ElementsAre("DEXLOCK_NAME=failover/web", "DEXLOCK_TOKEN=7"));
}

TEST_F(GuardRules, OnlyAStatusCheckContinuesAfterAFailedCommand) {
  request("stop", {command("a"), command("b")});
  EXPECT_THAT(end_command(1), ElementsAre("ran,1,0,1,,"));
  request("look", {command("a"), command("b")});
  EXPECT_THAT(end_command(1), ElementsAre("run b"));
  EXPECT_THAT(end_command(0), ElementsAre("ran,1,0,1,,0,0,,"));
}

TEST_F(GuardRules, TheStopBeginsAtNineTenthsOfTheLeaseAndAbortsAStart) {
  acquire();
  request("start", {command("start")});
  EXPECT_THAT(advance(8999ms), IsEmpty());
  EXPECT_EQ(machine.wake_time(reading()), Nanoseconds(109s));
  EXPECT_THAT(advance(1ms), ElementsAre("abort", "report loss", "run stop"));
  EXPECT_EQ(last_run.step.limit, Nanoseconds(10s));
  EXPECT_THAT(end_command(0), ElementsAre("sweep", "release", "will,1,,"));
  machine.on_released(reading());
  EXPECT_THAT(actions(), IsEmpty());
}

TEST_F(GuardRules, ALockThatWasTakenAwayStopsThePackageImmediately) {
  acquire();
  is_broken = true;
  EXPECT_THAT(advance(), ElementsAre("report loss", "run stop"));
  EXPECT_THAT(end_command(0), ElementsAre("sweep", "drop", "will,1,,"));
}

TEST_F(GuardRules, APauseDoesNotPostponeTheKill) {
  acquire();
  advance(17s);
  EXPECT_EQ(last_run.step.limit, Nanoseconds(2s));
}

TEST_F(GuardRules, ASlowBootClockDoesNotPostponeTheKill) {
  receive(words_of(Will{.stop = {command("stop"), command("stop")}, .fence = {}}));
  acquire();
  advance(9s);
  EXPECT_EQ(last_run.step.limit, Nanoseconds(5s));
  // The first command takes 5 s, of which the boot clock counts nine tenths.
  now += 4500ms;
  renewed_at -= 500ms;
  end_command(0);
  EXPECT_EQ(last_run.step.limit, Nanoseconds(5s));
}

TEST_F(GuardRules, ALeaseKeepsItsTimeouts) {
  acquire();
  receive({"lease", "60000", "60000", "failover/web", "web on a", ""});
  EXPECT_THAT(advance(9s), ElementsAre("report loss", "run stop"));
}

TEST_F(GuardRules, TheSupervisorCannotStartOrReleaseDuringAnEmergencyStop) {
  acquire();
  advance(9s);
  EXPECT_THAT(receive({"release"}), IsEmpty());
  EXPECT_THAT(receive({"seek"}), IsEmpty());
  EXPECT_THAT(request("start", {command("start")}), IsEmpty());
  end_command(0);
  EXPECT_THAT(advance(), ElementsAre("ran,1,0,1,the lock is no longer held,"));
}

TEST_F(GuardRules, ADeadSupervisorHasOneTimeoutToBeReplaced) {
  acquire();
  is_connected = false;
  advance();
  EXPECT_THAT(advance_with_renewal(9s), IsEmpty());
  connect();
  advance();
  is_connected = false;
  advance();
  EXPECT_THAT(advance_with_renewal(9s), IsEmpty());
  EXPECT_THAT(advance_with_renewal(1s),
              ElementsAre("log", testing::StartsWith("lost"), "run stop"));
  EXPECT_THAT(end_command(0), Contains("release"));
  advance();
  EXPECT_FALSE(machine.may_exit());
  machine.on_released(reading());
  advance();
  EXPECT_TRUE(machine.may_exit());
}

TEST_F(GuardRules, ASupervisorThatIsSilentForTenSecondsCountsAsDead) {
  acquire();
  advance_with_renewal(9s);
  receive({"alive"});
  EXPECT_THAT(advance_with_renewal(10s), IsEmpty());
  EXPECT_THAT(advance_with_renewal(10s),
              ElementsAre("log", testing::StartsWith("lost"), "run stop"));
}

TEST_F(GuardRules, AWaitingGuardWithoutASupervisorWithdrawsAndExits) {
  EXPECT_THAT(receive({"seek"}), ElementsAre("acquire"));
  is_connected = false;
  EXPECT_THAT(advance(), ElementsAre("cancel"));
  EXPECT_FALSE(machine.may_exit());
  machine.on_refused({Errc::held_by_other, "canceled"});
  advance();
  EXPECT_TRUE(machine.may_exit());
}

TEST_F(GuardRules, ARequestDuringAReleaseWaitsForIt) {
  acquire();
  receive({"release"});
  EXPECT_THAT(receive({"seek"}), IsEmpty());
  machine.on_released(reading());
  EXPECT_THAT(actions(), ElementsAre("released,", "acquire"));
}

TEST_F(GuardRules, AGuardWithALeaseDoesNotExit) {
  acquire();
  receive({"end"});
  EXPECT_FALSE(machine.may_exit());
}

TEST_F(GuardRules, AFailedStopKeepsTheLockAndRefusesStarts) {
  acquire();
  EXPECT_THAT(fail_to_stop(),
              ElementsAre("kill", "kill", "log", "will,0,stop exited with status 1,"));
  EXPECT_TRUE(machine.has_stop_failed());
  is_connected = true;
  EXPECT_THAT(request("start", {command("start")}),
              ElementsAre("ran,1,0,1,the lock is no longer held,"));
  EXPECT_THAT(advance(10s), ElementsAre("drop"));
}

TEST_F(GuardRules, ANewSupervisorFindsAFailedStopUnderWayAgain) {
  acquire();
  fail_to_stop();
  EXPECT_THAT(connect(), ElementsAre(::testing::StartsWith("hello,1,MARK,/group,1,"), "run stop"));
}

TEST_F(GuardRules, AKillIsConfirmedOnlyWhenNoProcessRemains) {
  request("stop", {{.label = "unit",
                    .words = {"systemctl", "stop", "--", "web.service"},
                    .settings = {},
                    .limit = 1s}});
  has_process = true;
  receive({"kill", "2"});
  EXPECT_THAT(advance(), ElementsAre("sweep"));
  EXPECT_THAT(swept_units, ElementsAre("web.service"));
  EXPECT_THAT(advance(5s), ElementsAre("sweep", "ran,2,0,1,stuck,"));
  has_process = false;
  receive({"kill", "3"});
  EXPECT_THAT(advance(), ElementsAre("sweep", "ran,3,0,0,,"));
}

TEST_F(GuardRules, TheWatchdogIsFedOnlyWhileItWouldExpireInTime) {
  acquire_with_watchdog();
  EXPECT_THAT(advance(4s), ElementsAre("feed"));
  EXPECT_THAT(advance(1ms), IsEmpty());
}

TEST_F(GuardRules, TheWatchdogStaysArmedUntilThePackageHasStopped) {
  acquire_with_watchdog();
  EXPECT_THAT(fail_to_stop(), ::testing::Not(Contains("disarm")));
  EXPECT_THAT(advance_with_renewal(1s), IsEmpty());
  EXPECT_THAT(receive({"release"}), ElementsAre("disarm", "release"));
}

TEST_F(GuardRules, ALockIsGivenBackIfTheWatchdogCannotBeOpened) {
  receive({"lease", "10000", "10000", "failover/web", "web on a", "/dev/watchdog"});
  EXPECT_THAT(acquire(), ElementsAre("open"));
  machine.on_watchdog_opened(fail(Errc::io, "busy"), reading());
  EXPECT_THAT(actions(), ElementsAre("release", ::testing::StartsWith("refused,")));
}

}  // namespace
}  // namespace dexlock::guard_machine_test
