// Runs scheduled jobs on three hosts for a year, with the shipped engine, schedule and job state.
// The expected due times come from a model of cron that steps through every minute, and the
// expected reports from job_oracle.hpp.
#include <cstdlib>
#include <map>
#include <set>

#include "cli/jobs/job_state.hpp"
#include "cli/jobs/schedule_plan.hpp"
#include "client/admin/admin.hpp"
#include "client/ops/lock_request.hpp"
#include "client/ops/store_schedule.hpp"
#include "engine_fixture.hpp"
#include "job_oracle.hpp"
#include "os/wall_time.hpp"

namespace dexlock::sim::scheduled_year_test {
namespace {

using namespace std::chrono;

// The simulation starts in January 2027.
constexpr sys_seconds kSummer = sys_days(2027y / 3 / 28) + 1h;
constexpr sys_seconds kWinter = sys_days(2027y / 10 / 31) + 1h;

const std::vector<std::string> kBackup{"backup"};

struct Job {
  std::string expression;
  std::function<bool(sys_days, minutes)> matches;
  std::uint64_t mishap_every;
  bool follows_clock = false;
  std::optional<seconds> grace{};
  std::uint64_t mishaps_min = 1;
};

std::vector<sys_seconds> times_of_berlin_cron(const Job& job, sys_seconds from, sys_seconds to) {
  const auto local = [](sys_seconds at) { return at + (at >= kSummer && at < kWinter ? 2h : 1h); };
  const auto matches = [&](sys_seconds shown) {
    return job.matches(floor<days>(shown), floor<minutes>(shown - floor<days>(shown)));
  };
  std::vector<sys_seconds> due;
  sys_seconds reached = local(from);
  for (sys_seconds at = from + 1min; at < to; at += 1min) {
    bool fires = job.follows_clock && matches(local(at));
    while (!job.follows_clock && reached < local(at)) {
      fires = matches(reached += 1min) || fires;
    }
    if (fires) {
      due.push_back(at);
    }
  }
  return due;
}

enum class Mishap {
  none,
  first_run_fails,
  all_runs_fail,
  catch_up_at_boot,
  all_hosts_down,
  reboot,
  reboot_of_last_host,
  outage,
  freeze,
  run_by_hand,
  long_run,
  overlong_run,
  slow_failures,
  wrong_clock,
  scheduler_disagrees,
  // Each of the following comes after all runs for a due time have failed.
  other_command,
  changed_schedule,
  minimum_hold,
  snooze,
  moved_away,
  count
};

class ScheduledYear : public EngineTest {
 protected:
  void simulate(const Job& job, sys_seconds from, sys_seconds to) {
    schedule_ = *dexlock::Schedule::parse("CRON_TZ=Europe/Berlin " + job.expression);
    due_ = times_of_berlin_cron(job, from, to + days(70));
    for (const seconds skew : {-20s, 0s, 25s}) {
      hosts_.push_back(&add_host(servers));
      hosts_.back()->wall_offset = skew;
    }
    wrong_host_ = &add_host(servers);
    monitor_ = &add_host(servers);
    monitor_->keeps_state = false;
    grace_ = job.grace;
    oracle_.emplace(due_, job.grace);
    Random random(62);
    std::uint64_t mishaps = 0;
    for (std::size_t index = 0; due_[index] < to && !HasFailure(); ++index) {
      advance(due_[index] - 2min - now());
      const auto count = static_cast<std::uint64_t>(Mishap::count);
      if (due_[index] > mishap_until_) {
        const bool has_mishap = index > 0 && random.below(job.mishap_every) == 0;
        mishap_ = has_mishap ? static_cast<Mishap>(1 + mishaps++ % (count - 1)) : Mishap::none;
        mishap_index_ = index;
        mishap_until_ = due_[index] + length_of_mishap();
      }
      start_period(index, index == mishap_index_ || mishap_ == Mishap::slow_failures
                              ? mishap_
                              : Mishap::none);
      // To save time, the hourly monitor rests from three hours after a due time until the next.
      const sys_seconds end = std::min<sys_seconds>(due_[index] + 3h, due_[index + 1]);
      for (sys_seconds time = floor<hours>(due_[index]) + 53min; time < end; time += 1h) {
        if (time >= due_[index]) {
          at(time + 17s, [this] { check(); });
        }
      }
    }
    advance(2min);
    EXPECT_GT(oracle_->verify(), 0U);
    EXPECT_GT(quiet_reports_, 0);
    EXPECT_GE(mishaps, job.mishaps_min);
  }

  void simulate_days(const Job& job, days from, days to) {
    simulate(job, now() + from, now() + to);
  }
  void simulate_year(const Job& job) { simulate_days(job, days(0), days(366)); }

 private:
  [[nodiscard]] sys_seconds now() const { return whole_seconds(true_wall_time(sim.now())); }
  void at(sys_seconds moment, std::function<void()> action) {
    sim.after(moment - now(), std::move(action));
  }

  [[nodiscard]] seconds interval() const { return due_[mishap_index_ + 1] - due_[mishap_index_]; }
  [[nodiscard]] seconds long_time() const {
    return std::min<seconds>(76min, 3 * interval() + 1min);
  }
  [[nodiscard]] seconds overlong_time() const {
    return interval() <= 25h ? interval() * 23 / 10 : 30h;
  }
  // This is more than an hour, and at least two due times.
  [[nodiscard]] seconds clock_error() const {
    return *std::ranges::upper_bound(
               due_, std::max<sys_seconds>(due_[mishap_index_] + 1h, due_[mishap_index_ + 1])) -
           due_[mishap_index_];
  }

  // No other mishap begins during this time.
  [[nodiscard]] seconds length_of_mishap() const {
    switch (mishap_) {
      case Mishap::none:
        return 0s;
      case Mishap::freeze:
      case Mishap::long_run:
        return long_time() + 4min;
      case Mishap::overlong_run:
        return overlong_time() + 5min;
      case Mishap::slow_failures:
        return std::min<seconds>(2 * interval(), 48h) + 40min;
      case Mishap::wrong_clock:
        return clock_error();
      default:
        return 15min;
    }
  }

  void start_period(std::size_t index, Mishap mishap) {
    const sys_seconds due = due_[index];
    const bool is_down = mishap == Mishap::catch_up_at_boot || mishap == Mishap::all_hosts_down ||
                         mishap == Mishap::run_by_hand || mishap == Mishap::scheduler_disagrees;
    // To save time, one host is enough for a long wait, and for most runs of a frequent job.
    const bool is_routine = mishap_ == Mishap::none && interval() < 1h && index % 10 != 0;
    const bool is_alone = is_routine || mishap == Mishap::minimum_hold ||
                          mishap == Mishap::reboot_of_last_host || mishap_ == Mishap::freeze ||
                          mishap_ == Mishap::long_run || mishap_ == Mishap::overlong_run;
    for (std::size_t host = 0; host < (is_down ? 0 : is_alone ? 1 : hosts_.size()); ++host) {
      Host& chosen = *hosts_[(host + index) % hosts_.size()];
      // The cron of the fast host is 25 seconds early, and another host starts early by its clock.
      at(due - floor<seconds>(chosen.wall_offset) - (host == 1 ? 5s : 0s),
         [=, this, &chosen] { start(chosen, index, mishap); });
    }
    if (mishap == Mishap::catch_up_at_boot) {
      const seconds delay = std::min<seconds>(45min, interval() / 2);
      at(due + delay, [=, this] { start(*hosts_[0], index, mishap); });
      at(due + delay * 10 / 9, [=, this] { start(*hosts_[2], index, mishap); });
    } else if (mishap == Mishap::run_by_hand) {
      at(due + std::min<seconds>(32min, interval() / 5),
         [=, this] { start(*hosts_[1], index, mishap); });
    } else if (mishap == Mishap::scheduler_disagrees) {
      // This scheduler leaves out a due time and starts twice in between, or starts nothing at all.
      for (const int tenths : {6, 8}) {
        if (index % 2 == 0) {
          at(due + interval() * tenths / 10, [=, this] { start(*hosts_[1], index, mishap); });
        }
      }
    } else if (mishap == Mishap::wrong_clock) {
      wrong_host_->wall_offset = clock_error();
      at(due + 1min, [=, this] { start(*wrong_host_, index, mishap); });
    } else if (mishap == Mishap::outage) {
      oracle_->add_outage(now() - 1min, due + 11min);
      servers[0]->stop();
      servers[1]->stop();
      at(due + 10min, [this] { servers[0]->start(), servers[1]->start(); });
    } else if (mishap == Mishap::freeze) {
      operate(PutOnHold{"maintenance"});
      at(due + long_time(), [this] { operate(LiftHold{}); });
    } else if (mishap >= Mishap::other_command) {
      at(due + 2min, [=, this] { follow_failure(index, mishap); });
    }
  }

  // For a daily job, this lasts beyond the first report after the grace period.
  [[nodiscard]] seconds time_after_failure() const {
    return std::min<seconds>(90min, interval() - 3min);
  }

  void follow_failure(std::size_t index, Mishap mishap) {
    const sys_seconds end = now() + time_after_failure();
    if (mishap == Mishap::other_command) {
      const auto process = hosts_[1]->spawn();
      process->run([this, &process = *process] { clean_up(process); });
    } else if (mishap == Mishap::snooze) {
      oracle_->add_snooze(now(), end);
      operate(Alter{[end](const Record& base, const ReleaseSpec& as) {
        return store_snooze(base, JobSnooze{"ann", end.time_since_epoch()}, as.op);
      }});
    } else if (mishap == Mishap::moved_away) {
      oracle_->add_move(now(), end);
      set_gate({GateState::moved, "to group other"});
      at(end, [this] { set_gate({}); });
    } else if (mishap == Mishap::changed_schedule && interval() > 1h &&
               done_.contains(due_key(due_[index - 1]))) {
      // A change keeps only the first open due time, so all earlier ones must have been reported.
      // This schedule is never due in the simulation, and the next run changes it back.
      const auto process = monitor_->spawn();
      process->run([this, &process = *process] {
        const LeaseSource source = source_for(process, "");
        store(process, source, *dexlock::Schedule::parse("CRON_TZ=UTC 0 0 29 2 *"), false);
        process.sleep(10s);
      });
    }
  }

  // This is what the old servers see of a migration.
  void set_gate(const Gate& gate) {
    operate(Alter{[gate](Record record, const ReleaseSpec& as) {
      record.gate = gate;
      record.op = as.op;
      return Change::write(std::move(record));
    }});
  }

  static LeaseSource source_for(Process& process, const std::string& command) {
    const LeaseSource source = process.lease_source();
    const auto context = std::make_shared<LeaseContext>(*source.context);
    context->command = command;
    return {source.engine, context};
  }

  void store(Process& process, const LeaseSource& source, const dexlock::Schedule& schedule,
             bool is_start) {
    const std::string command = is_start ? command_fingerprint(kBackup) : "";
    const ScheduleRequest request{.name = "job",
                                  .schedule = schedule,
                                  .now = unix_time_of(process.wall_now()),
                                  .is_start = is_start,
                                  .grace = grace_,
                                  .command = command,
                                  .program = command,
                                  .host = "host"};
    const ScheduleUpdate update = [request](const Record& record) {
      const auto plan = plan_schedule(request, record);
      EXPECT_TRUE(plan) << plan.error().text;
      return planned_schedule(request, record);
    };
    start_detached<ScheduleOutcome>(
        source.engine,
        [update, stop = process.ended()](Engine& engine, auto done) {
          return start_storing_schedule(engine, "job", update, stop, std::move(done));
        },
        [](const auto&) {});
  }

  void clean_up(Process& process) {
    const LeaseSource source = source_for(process, "cleanup");
    const auto lease = source.acquire({.name = "job", .timeout = 1min}, {}, process.ended());
    ASSERT_TRUE(lease);
    (*lease)->note_outcome({.succeeded = true, .started = process.wall_now(), .host = "host"});
    EXPECT_TRUE((*lease)->release(1min));
    oracle_->add(
        JobOracle::Run{.start = now(), .end = now(), .has_succeeded = true, .is_the_job = false});
  }

  void operate(const Amendment& amendment) {
    const auto process = monitor_->spawn();
    process->run([amendment, &process = *process] {
      EXPECT_TRUE(DrivenEngine(process, process.host().context(), Process::call_options())
                      .run<AmendOutcome>([&](Engine& engine, auto done) {
                        return start_amend(engine, "job", amendment, std::move(done));
                      }));
    });
  }

  void start(Host& host, std::size_t index, Mishap mishap) {
    const auto process = host.spawn();
    process->run([=, this, &process = *process] { run(process, index, mishap); });
  }

  // This does what `run --schedule` does, or a plain `run` for the run by hand.
  void run(Process& process, std::size_t index, Mishap mishap) {
    const WallTime started = unix_time_of(process.wall_now());
    const DueRun times = schedule_->run_starting_at(started);
    const LeaseSource source =
        source_for(process, mishap == Mishap::run_by_hand ? command_fingerprint(kBackup)
                                                          : scheduled_fingerprint(kBackup));
    std::string key;
    if (mishap != Mishap::run_by_hand) {
      key = due_key(times.due);
      const seconds error = &process.host() == wrong_host_ ? clock_error() : 0s;
      EXPECT_EQ(key, due_key(due_[index] + error));
      store(process, source, *schedule_, true);
    }
    LeaseOptions options{.name = "job", .timeout = 1min};
    // Waiting and renewing for days would take too long, so this job has --try and a long timeout.
    if (mishap_ == Mishap::overlong_run && interval() > 1h) {
      options.timeout = 1h;
      options.try_once = true;
    } else {
      options.wait = times.next.time_since_epoch() - started;
    }
    const auto lease = source.acquire(options, {.once = key}, process.ended());
    if (lease) {
      work(process, **lease, index, key, mishap);
    } else {
      EXPECT_NE(lease.error().code, Errc::bad_config) << lease.error().text;
    }
  }

  void work(Process& process, AsyncLease& lease, std::size_t index, const std::string& key,
            Mishap mishap) {
    EXPECT_FALSE(done_.contains(key)) << key << " runs again";
    EXPECT_LT(now(), due_[index + 1] + 30s) << key << " is a backlog";
    const bool is_first = attempts_[index]++ == 0;
    JobOracle::Run truth{.due = parse_due_key(key), .start = now(), .end = now() + 10s};
    JobOutcome outcome{.started = process.wall_now(), .host = "host"};
    if (is_first && (mishap == Mishap::reboot || mishap == Mishap::reboot_of_last_host)) {
      sim.after(10s, [this, truth, &host = process.host()] {
        oracle_->add(truth);
        host.reboot();
      });
    }
    outcome.duration = mishap == Mishap::long_run        ? long_time()
                       : mishap == Mishap::overlong_run  ? overlong_time()
                       : mishap == Mishap::run_by_hand   ? 3min
                       : mishap == Mishap::slow_failures ? 110s
                                                         : 20s;
    process.sleep(outcome.duration);
    if (!process.alive()) {
      return;
    }
    truth.end = now();
    if (!lease.holds()) {  // An outage has stopped the run.
      oracle_->add(truth);
      return;
    }
    outcome.succeeded = mishap != Mishap::all_runs_fail && mishap != Mishap::slow_failures &&
                        mishap < Mishap::other_command &&
                        (mishap != Mishap::first_run_fails || !is_first);
    outcome.exit_status = outcome.succeeded ? 0 : 1;
    const FencingToken token{lease.token()};
    sim.checkers.lock("job").outcomes.on_noted(token, storable_outcome(outcome));
    lease.note_outcome(outcome);
    if (outcome.succeeded && !key.empty()) {
      sim.checkers.lock("job").jobs.on_ended_well(key, token);
      lease.note_job_done();
    }
    if (mishap == Mishap::minimum_hold) {
      sim.checkers.lock("job").outcomes.allow_before_release(token);
      at(now() + 1s, [=, this] {
        operate(Alter{[=](const Record& base, const ReleaseSpec& as) {
          return store_outcome(base, token, outcome, "", as.op);
        }});
      });
      process.sleep(time_after_failure());
    }
    truth.has_succeeded = lease.release(1min) && outcome.succeeded;
    oracle_->add(truth);
    if (truth.has_succeeded && !key.empty()) {
      done_.insert(key);
    }
  }

  // This collects what `check --warnings` prints.
  void check() {
    const auto process = monitor_->spawn();
    process->run([this, &process = *process] {
      const auto inspector = make_inspector(process, monitor_->context(), {});
      const OneLockStatus reading = *inspector->lock("job");
      const JobState job =
          job_state(reading.lock, inspector->facts_of("job"), unix_time_of(process.wall_now()));
      if (!reading.servers.has_majority() || !job.due) {
        oracle_->add(JobOracle::Report{.at = now(), .is_unknown = true, .is_moved = job.is_moved});
        return;
      }
      JobOracle::Report report{.at = now(),
                               .is_late = job.is_late(),
                               .is_unknown = !job.problem.empty(),
                               .is_overlong = job.due->overlong_run.has_value(),
                               .is_snoozed = job.snooze.has_value()};
      for (const DueVerdict* miss : job.due->settled_misses()) {
        report.missed.insert(miss->due);
      }
      for (const DueVerdict& verdict : job.due->verdicts) {
        if (job.is_late() && verdict.is_missed && verdict.due >= job.due->first_open) {
          report.missed.insert(verdict.due);
        }
      }
      quiet_reports_ += !job.needs_alert() && report.missed.empty() ? 1 : 0;
      oracle_->add(std::move(report));
    });
  }

  std::optional<dexlock::Schedule> schedule_;
  std::vector<sys_seconds> due_;
  std::vector<Host*> hosts_;
  Host* monitor_ = nullptr;
  std::map<std::size_t, int> attempts_;
  std::set<std::string> done_;
  Host* wrong_host_ = nullptr;
  std::optional<seconds> grace_;
  std::optional<JobOracle> oracle_;
  Mishap mishap_ = Mishap::none;
  std::size_t mishap_index_ = 0;
  sys_seconds mishap_until_{};
  int quiet_reports_ = 0;
};

constexpr auto kAllMishaps = static_cast<std::uint64_t>(Mishap::count) - 1;

// The time 02:30 does not exist on one night, and exists twice on another.
class LongScheduledYear : public ScheduledYear {
  void SetUp() override {
    if (std::getenv("DEXLOCK_LONG") == nullptr) {
      GTEST_SKIP() << "this takes long; set DEXLOCK_LONG";
    }
    ScheduledYear::SetUp();
  }
};

TEST_F(ScheduledYear, Daily) {
  simulate_year({"30 2 * * *",
                 [](sys_days, minutes at) { return at == 2h + 30min; },
                 14,
                 false,
                 {},
                 kAllMishaps});
}

TEST_F(LongScheduledYear, Weekdays) {
  const auto matches = [](sys_days day, minutes at) {
    return at == 3h + 7min && weekday(day) != Saturday && weekday(day) != Sunday;
  };
  simulate_year({"7 3 * * mon-fri", matches, 20});
}

TEST_F(ScheduledYear, Monthly) {
  const auto matches = [](sys_days day, minutes at) {
    return at == 0min && year_month_day(day).day() == 1d;
  };
  simulate_year({"@monthly", matches, 1});
}

const Job kHourly{"7 * * * *", [](sys_days, minutes at) { return at % 1h == 7min; }, 9, true};

TEST_F(LongScheduledYear, HourlyInSpring) {
  simulate(kHourly, kSummer - days(2), kSummer + days(2));
}
TEST_F(ScheduledYear, HourlyInAutumn) { simulate(kHourly, kWinter - days(2), kWinter + days(2)); }

TEST_F(LongScheduledYear, Hourly) {
  simulate_year({kHourly.expression, kHourly.matches, 100, true});
}

Job every_five_minutes(std::uint64_t mishap_every, std::optional<seconds> grace) {
  const auto matches = [](sys_days, minutes at) { return at % 5min == 0min; };
  return {"*/5 * * * *", matches, mishap_every, true, grace, kAllMishaps};
}

TEST_F(LongScheduledYear, EveryFiveMinutesInSpring) {
  simulate(every_five_minutes(8, {}), kSummer - 12h, kSummer + 12h);
}

TEST_F(LongScheduledYear, EveryFiveMinutesWithAGracePeriodInAutumn) {
  simulate(every_five_minutes(8, 12min), kWinter - 12h, kWinter + 12h);
}

// The two halves of this year can run side by side.
TEST_F(LongScheduledYear, EveryFiveMinutesInFirstHalf) {
  simulate_days(every_five_minutes(100, {}), days(0), days(183));
}
TEST_F(LongScheduledYear, EveryFiveMinutesInSecondHalf) {
  simulate_days(every_five_minutes(100, {}), days(183), days(366));
}

}  // namespace
}  // namespace dexlock::sim::scheduled_year_test
