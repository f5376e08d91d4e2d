#include "cli/inspect/check_command.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <exception>
#include <future>
#include <utility>

#include "cli/args/parse.hpp"
#include "cli/inspect/heartbeat_watch.hpp"
#include "cli/inspect/job_check.hpp"
#include "cli/inspect/schedule_check.hpp"
#include "cli/inspect/server_check.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/last_run_text.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/outcome.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

constexpr DurationLimits kCheckPatienceLimits{std::chrono::milliseconds(10), std::chrono::hours(1)};
// The library enforces its own time limit, except during a system call that hangs.
constexpr std::chrono::seconds kHungReadGrace{3};
constexpr int kRepliesPerScan = 20;

struct CheckArguments {
  std::string name;
  std::optional<std::string> within;
  std::optional<std::string> grace;
  std::string patience = "10";
  bool all = false;
  bool json = false;
  bool warnings = false;
};

std::optional<int> parse_check(std::span<const std::string> words, CheckArguments& out) {
  CLI::App app(
      "Checks whether a job has run on time. A job that uses dex-lock run --schedule is checked "
      "against its schedule, and any other job against --succeeded-within. The check works from "
      "any host, prints one line, and exits like a monitoring plugin: with 0 if the job is OK, 2 "
      "if it is late, and 3 if its state is unknown. The line also says if the job is still "
      "running, has crashed or failed, or if its lock is frozen or reserved. For the name "
      "failover/PACKAGE, it exits with 2 if that package should run but is down on every host.",
      "dex-lock check");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # check that no scheduled job is late
  dex-lock check --all
  # also warn of a missed or overlong run, or a server or package that is down
  dex-lock check --all --warnings
  # check one scheduled job, which may start up to three hours late
  dex-lock check backup --grace 3h
  # check that a host runs the failover package web
  dex-lock check failover/web
  # check a job without a schedule, and print JSON
  dex-lock check invoices --succeeded-within 32d --json
)");
  auto* name_option = app.add_option("NAME", out.name, "name of the lock");
  auto* all_flag =
      app.add_flag("--all", out.all, "check every scheduled job, and name the late ones")
          ->excludes(name_option);
  auto* grace_option =
      app.add_option("--grace", out.grace,
                     "time after which a due run counts as late, instead of the job's own grace "
                     "period or the default of an hour; for a job without its own, it ends when "
                     "the next run is due")
          ->type_name("DURATION");
  app.add_flag(
      "--warnings", out.warnings,
      "exit with 1 if a run was missed in the last 70 minutes although a later one succeeded, "
      "if a run has lasted for over a day, or if a lock server is down or has used half of its "
      "room "
      "for lock names; with --all, a failover package that is down counts too");
  app.add_option("--succeeded-within", out.within,
                 "ignore any schedule, and limit the time since the last successful run ended, "
                 "such as 90m, 26h or 32d")
      ->type_name("DURATION")
      ->excludes(all_flag)
      ->excludes(grace_option);
  app.add_option("--patience", out.patience, "wait up to this long for the lock servers")
      ->type_name("SECONDS")
      ->capture_default_str();
  app.add_flag("--json", out.json, "print one line of JSON");
  if (const auto status = parse_words(app, words)) {
    return status;
  }
  if (name_option->count() == 0 && !out.all) {
    return usage_error("check: NAME is required, unless you pass --all; see dex-lock check --help");
  }
  return std::nullopt;
}

int report_check(const JobCheck& check, bool json) {
  const int printed = print((json ? job_check_json(check) : job_check_line(check)) + '\n');
  return static_cast<int>(printed == 0 ? check.status : ExitStatus::unknown);
}

JobCheck without_lock_state(JobCheck check) {
  check.reasons.push_back({"unknown", "the lock's current state could not be read"});
  return check;
}

// Adds what the lock's holders, freeze and reservations say about the job.
JobCheck with_lock_state(JobCheck check, std::chrono::milliseconds within,
                         std::chrono::milliseconds patience,
                         std::chrono::steady_clock::time_point started) {
  const auto inspector = JobInspector::open({.patience = patience, .majority_is_enough = true});
  if (!inspector) {
    return without_lock_state(check);
  }
  const auto first = (*inspector)->lock(check.name);
  if (!first || !is_read_from_majority(*first)) {
    return without_lock_state(check);
  }
  // With the defaults, this is long enough for one heartbeat and leaves time for the last reply.
  const auto deadline = check.status == ExitStatus::overdue ? started + patience * 3 / 4 : started;
  const LockStatus lock = watch_heartbeats(**inspector, first->lock, deadline);
  if (lock.last_run) {  // The job may have finished in the meantime.
    check = check_job(check.name, lock.last_run, within, wall_time());
  }
  const JobState job = job_state(lock, (*inspector)->facts_of(lock.name), wall_time());
  check.reasons = job_reasons(lock, first->lock, job.ended);
  // Scripts use this check as proof of a success, so a snooze does not change its status.
  check.snooze = job.snooze;
  if (check.snooze) {
    check.message += "; " + snooze_summary(*check.snooze);
  }
  return check;
}

std::string hung_read_text(std::chrono::milliseconds patience) {
  return "cannot read the lock within " + duration_text(patience) +
         "; check whether a disk or a network file system hangs";
}

JobCheck run_schedule_check(const CheckArguments& given) {
  const auto grace = parse_idle_time(given.grace.value_or("0"), std::chrono::seconds(0), "--grace");
  const auto patience = parse_duration(given.patience, kCheckPatienceLimits, "--patience");
  if (!grace || !patience) {
    return {.name = given.name, .message = grace ? patience.error().text : grace.error().text};
  }
  const ScheduleCheckOptions options{{.grace = given.grace ? std::optional(*grace) : std::nullopt},
                                     std::chrono::steady_clock::now() + *patience * 3 / 4};
  auto check = std::async(std::launch::async, [&]() -> JobCheck {
    const auto inspector = JobInspector::open({.patience = *patience, .majority_is_enough = true});
    if (!inspector) {
      return {.name = given.name, .message = inspector.error().text};
    }
    (*inspector)->detect_silent_packages();
    return given.all ? check_scheduled_jobs(**inspector, options)
                     : check_scheduled_job(**inspector, given.name, options);
  });
  // Reading very many locks takes longer than any single reply.
  const auto limit = (*patience + kHungReadGrace) * (given.all ? kRepliesPerScan : 1);
  if (check.wait_for(limit) != std::future_status::ready) {
    // Returning would wait for the thread that hangs.
    std::_Exit(report_check({.name = given.name, .message = hung_read_text(limit)}, given.json));
  }
  return check.get();
}

JobCheck run_age_check(const CheckArguments& given, const std::string& limit) {
  const auto within = parse_idle_time(limit, std::chrono::seconds(1), "--succeeded-within");
  const auto patience = parse_duration(given.patience, kCheckPatienceLimits, "--patience");
  if (!within || !patience) {
    return {.name = given.name, .message = within ? patience.error().text : within.error().text};
  }
  const auto started = std::chrono::steady_clock::now();
  auto read = std::async(std::launch::async, [&] { return last_job(given.name, *patience); });
  if (read.wait_for(*patience + kHungReadGrace) != std::future_status::ready) {
    const std::string why = hung_read_text(*patience);
    // Returning would wait for the thread that hangs.
    std::_Exit(report_check({.name = given.name, .message = why, .within = *within}, given.json));
  }
  const auto job = read.get();
  if (!job) {
    return {.name = given.name, .message = job.error().text, .within = *within};
  }
  const JobCheck check = check_job(given.name, *job, *within, wall_time());
  auto explained =
      std::async(std::launch::async, with_lock_state, check, *within, *patience, started);
  if (explained.wait_until(started + *patience) != std::future_status::ready) {
    // The result is known, so a slow server only costs its explanation.
    std::_Exit(report_check(without_lock_state(check), given.json));
  }
  return explained.get();
}

JobCheck run_check(const CheckArguments& given) {
  JobCheck check = given.within ? run_age_check(given, *given.within) : run_schedule_check(given);
  if (!given.warnings) {
    return check;
  }
  const auto patience = parse_duration(given.patience, kCheckPatienceLimits, "--patience");
  if (patience && check.status != ExitStatus::unknown) {
    auto servers = std::async(std::launch::async, with_server_problems, check, *patience);
    // A server can use up the time once to connect, and once more to answer.
    if (servers.wait_for(2 * *patience + kHungReadGrace) != std::future_status::ready) {
      check.warnings.push_back("a lock server hangs, so run dex-lock status");
      // Returning would wait for the thread that hangs.
      std::_Exit(report_check(with_warning_status(std::move(check)), given.json));
    }
    check = servers.get();
  }
  return with_warning_status(std::move(check));
}

}  // namespace

int check_command(std::span<const std::string> words) {
  // Invalid arguments are reported in JSON too, although parsing stops at the first error.
  const bool json = std::ranges::find(words, "--json") != words.end();
  CheckArguments given;
  try {
    const auto status = parse_check(words, given);
    if (!status) {
      return report_check(run_check(given), given.json);
    }
    return *status == 0
               ? 0
               : report_check({.message = "invalid arguments; see dex-lock check --help"}, json);
  } catch (const std::exception& error) {
    return report_check(
        {.name = given.name, .message = std::string("cannot continue: ") + error.what()}, json);
  }
}

}  // namespace dexlock
