#include "cli/inspect/check_command.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <exception>
#include <future>
#include <utility>

#include "base/server_message.hpp"
#include "base/try.hpp"
#include "cli/args/parse.hpp"
#include "cli/inspect/job_check.hpp"
#include "cli/inspect/schedule_check.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/last_run_text.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/admission.hpp"
#include "os/mutex.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/migration.hpp"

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
      "failover/PACKAGE, it exits with 2 if that package should run but is down on every host. "
      "With --all or --warnings, a warning gives status 1.",
      "dex-lock check");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # check the scheduled jobs, the failover packages and the lock servers
  dex-lock check --all
  # check one scheduled job, which may start up to three hours late
  dex-lock check backup --grace 3h
  # check that a host runs the failover package web
  dex-lock check failover/web
  # check a job without a schedule, and print JSON
  dex-lock check invoices --succeeded-within 32d --json
  # snooze the alerts of a job during planned work
  dex-lock once backup --snooze 2h
)");
  auto* name_option = app.add_option("NAME", out.name, "name of the lock");
  auto* all_flag = app.add_flag("--all", out.all,
                                "check every scheduled job, every failover package and the lock "
                                "servers; implies --warnings")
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
      "if a run has lasted for over a day, or if a lock server is down, cannot write, blocks all "
      "locks or has "
      "used half of its room for lock names");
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
  if (std::ranges::any_of(words, [](const auto& word) { return word.starts_with("--snooze"); })) {
    return usage_error("check: to snooze a job's alerts, run dex-lock once NAME --snooze DURATION");
  }
  if (const auto status = parse_words(app, words)) {
    return status;
  }
  if (name_option->count() == 0 && !out.all) {
    return usage_error("check: NAME is required, unless you pass --all; see dex-lock check --help");
  }
  out.warnings = out.warnings || out.all;
  return std::nullopt;
}

int report_check(const JobCheck& check, bool json) {
  const int printed = print((json ? job_check_json(check) : job_check_line(check)) + '\n');
  return static_cast<int>(printed == 0 ? check.status : ExitStatus::unknown);
}

struct CheckLimits {
  std::chrono::milliseconds patience{};
  std::optional<std::chrono::milliseconds> within{};
  VerdictOptions verdicts{};
};

Result<CheckLimits> parse_check_limits(const CheckArguments& given) {
  using std::chrono::seconds;
  CheckLimits limits;
  if (given.within) {
    TRY_ASSIGN(limits.within, parse_idle_time(*given.within, seconds(1), "--succeeded-within"));
  }
  if (given.grace) {
    TRY_ASSIGN(limits.verdicts.grace, parse_idle_time(*given.grace, seconds(0), "--grace"));
  }
  TRY_ASSIGN(limits.patience, parse_duration(given.patience, kCheckPatienceLimits, "--patience"));
  return limits;
}

JobCheck check_age(const SiteReading& site, const LockStatus& lock,
                   std::chrono::milliseconds within) {
  if (migration_stage(lock.closed) == MigrationStage::moved) {
    return {.name = lock.name,
            .message = "lock " + lock.name + " has " + lock.closed + "; check it there",
            .within = within};
  }
  JobCheck check = check_job(lock.name, lock.last_run, within, site.at);
  check.reasons = job_reasons(lock, site.jobs.facts_of(lock));
  // Scripts use this check as proof of a success, so a snooze does not change its status.
  check.snooze = site.jobs.of(lock).snooze;
  check.message += check.snooze ? "; " + snooze_summary(*check.snooze) : "";
  return check;
}

JobCheck check_site(const SiteReading& site, const CheckArguments& given,
                    const CheckLimits& limits) {
  return limits.within ? check_age(site, site.lock(given.name), *limits.within)
         : given.all   ? check_scheduled_jobs(site)
                       : check_scheduled_job(site, given.name);
}

// Returns true if `check` could still change when a holder sends a heartbeat or lapses.
bool is_check_open(const JobCheck& check, const SiteReading& site, const CheckArguments& given) {
  return std::ranges::any_of(site.locks.locks, [&](const LockStatus& lock) {
    if (!site.undecided.contains(lock.name) || (!given.all && lock.name != given.name)) {
      return false;
    }
    return given.within ? check.status == ExitStatus::overdue
                        : depends_on_holder(site, lock) || package_of_lock(lock.name);
  });
}

std::string server_warning_text(const SiteProblem& problem) {
  if (problem.name.empty()) {
    return problem.text;
  }
  const std::string cause = without_server_name(problem.text, problem.name);
  const bool has_cause = problem.kind != "unavailable" && !cause.empty();
  return "lock server " + problem.name + " is " + problem.kind +
         (has_cause ? " (" + cause.substr(0, cause.find(" | ")) + ')' : "") +
         ", so run dex-lock status";
}

void add_server_warnings(JobCheck& check, const SiteReading& site, JobInspector& inspector) {
  std::ranges::move(inspector.check_lost_servers(), std::back_inserter(check.warnings));
  if (auto warning = inspector.check_room()) {
    check.warnings.push_back(std::move(*warning));
  }
  for (SiteProblem& problem : problems_of_servers(site)) {
    if (problem.is_alert()) {
      check.warnings.push_back(server_warning_text(problem));
    }
    check.problems.push_back(std::move(problem));
  }
  check.message +=
      site.is_read_only ? "; writes were not tested, because this user may only read" : "";
}

// An alert that a majority has confirmed is printed even if the servers fail or hang afterward.
struct KnownAlert {
  Mutex mutex;
  std::optional<JobCheck> check GUARDED_BY(mutex);
};

Result<JobCheck> read_and_check(const CheckArguments& given, const CheckLimits& limits,
                                KnownAlert& alert) {
  const auto started = std::chrono::steady_clock::now();
  if (!given.all) {
    TRY(LockName::parse(given.name));
  }
  // With --warnings, the reading waits for every server, so that a slow one is not reported.
  TRY_ASSIGN(const auto inspector, JobInspector::open({.patience = limits.patience,
                                                       .majority_is_enough = !given.warnings}));
  const auto judge = [&](const SiteReading& site) {
    JobCheck check = check_site(site, given, limits);
    const MutexLock lock(alert.mutex);
    alert.check = check.status == ExitStatus::overdue ? std::optional(check) : std::nullopt;
    return check;
  };
  const bool is_name = !given.all && (limits.within || !package_of_lock(given.name));
  SiteQuery query{
      .pattern = is_name ? given.name : given.name + '*',
      .is_name = is_name,
      .tests_writing = given.warnings,
      .verdicts = limits.verdicts,
      .awaits_heartbeat =
          [&](const SiteReading& site) { return is_check_open(judge(site), site, given); },
      // With the defaults, this covers one heartbeat and leaves time for the last reply.
      .watch_time = limits.patience * 3 / 4};
  if (!given.warnings) {  // Otherwise, a server that hangs could use up all of that time.
    query.watch_until = started + query.watch_time;
  }
  TRY_ASSIGN(const SiteReading site, read_site(*inspector, query));
  if (!site.doubt.empty()) {
    return JobCheck{
        .name = given.name,
        .message = "cannot read from a majority of the lock servers: " + site.doubt + site.errors(),
        .within = limits.within,
        .problems = {problems_of_servers(site).front()}};
  }
  JobCheck check = judge(site);
  if (given.warnings && check.status != ExitStatus::unknown) {
    add_server_warnings(check, site, *inspector);
  }
  return given.warnings ? with_warning_status(std::move(check)) : check;
}

JobCheck run_check(const CheckArguments& given) {
  const auto limits = parse_check_limits(given);
  if (!limits) {
    return {.name = given.name, .message = limits.error().text};
  }
  const auto unknown = [&](const std::string& why) {
    return JobCheck{.name = given.name, .message = why, .within = limits->within};
  };
  // Reading very many locks takes longer than any single reply. With --warnings, a server can use
  // up the time once to connect, once to answer, and once for the test write.
  const auto limit = (limits->patience + kHungReadGrace) * (given.all ? kRepliesPerScan : 1) +
                     (given.warnings ? 3 : 0) * limits->patience;
  KnownAlert alert;
  const auto or_alert = [&](const JobCheck& check) {
    const MutexLock lock(alert.mutex);
    if (check.status != ExitStatus::unknown || !alert.check) {
      return check;
    }
    alert.check->warnings.push_back(check.message);
    return *alert.check;
  };
  auto reading = std::async(std::launch::async, [&] {
    const auto clear = check_ignored_configs();
    return clear ? read_and_check(given, *limits, alert) : unknown(clear.error().text);
  });
  if (reading.wait_for(limit) != std::future_status::ready) {
    // Returning would wait for the thread that hangs.
    std::_Exit(
        report_check(or_alert(unknown("cannot read the lock within " + duration_text(limit) +
                                      "; check whether a disk or a network file system hangs")),
                     given.json));
  }
  const auto check = reading.get();
  return check ? or_alert(*check) : unknown(check.error().text);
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
