#include "cli/job_commands.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <optional>

#include "base/plural.hpp"
#include "base/quoted_text.hpp"
#include "cli/args/parse.hpp"
#include "cli/inspect/look_options.hpp"
#include "cli/jobs/schedule_plan.hpp"
#include "cli/jobs/schedule_warnings.hpp"
#include "cli/run/outer_runs.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/admission.hpp"
#include "client/api/command_support.hpp"
#include "client/api/scheduled_jobs.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/inspection.hpp"
#include "dexlock/job.hpp"
#include "dexlock/value.hpp"
#include "os/duration_text.hpp"
#include "os/moment_text.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/older_keys.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr int kOk = static_cast<int>(ExitStatus::ok);
constexpr int kNot = static_cast<int>(ExitStatus::not_held);

// By `dex-lock run` around this command, or by get-lock in the program that calls it.
Result<std::uint64_t> held_token(const std::string& name, const std::optional<std::string>& owner) {
  if (const auto token = enclosing_token(name)) {
    return *token;
  }
  const auto own = own_hold(name, owner);
  if (!own) {
    return std::unexpected(own.error());
  }
  if (*own && (*own)->token != 0) {
    return (*own)->token;
  }
  return fail(Errc::lease_lost,
              "lock " + name +
                  " is not held by the calling program; run this command inside dex-lock run, or "
                  "from the program that acquired the lock with get-lock");
}

int job_ended(const Result<void>& result) {
  return result ? kOk : failed_or_unavailable(result.error());
}

std::optional<milliseconds> since_1970(const JobDone& job) {
  return std::chrono::duration_cast<milliseconds>(job.at.time_since_epoch());
}

std::string table(const JobList& jobs, const std::string& key) {
  std::string text = fmt::format("{:<24}  {:>6}  {:<19}  {}\n", "KEY", "TOKEN", "AT", "WHO");
  TableTimes times;
  for (const JobDone& job : jobs.latest) {
    text += fmt::format("{:<24}  {:>6}  {:<19}  {}\n", shown_text(job.key), job.token,
                        times.cell(since_1970(job)), shown_text(job.who));
  }
  if (jobs.older > 0 && key.empty()) {
    text += fmt::format("(and {}{}; pass a KEY to check one)\n",
                        jobs.older >= kOlderKeysKept ? "at least " : "",
                        plural(jobs.older, "older job"));
  } else if (jobs.older > 0) {
    text += fmt::format("{:<24}  {:>6}  {:<19}  {}\n", shown_text(key), "-", "-", "-");
  }
  return times.with_zone(text);
}

std::string json_of(const std::string& name, const JobList& jobs) {
  std::vector<std::string> items;
  for (const JobDone& job : jobs.latest) {
    items.push_back(JsonObject()
                        .add("key", job.key)
                        .add("token", job.token)
                        .add("at_ms", since_1970(job)->count())
                        .add("who", job.who)
                        .text());
  }
  return json_answer()
             .add("name", name)
             .add_json("done", json_array(items))
             .add("older", jobs.older)
             .text() +
         '\n';
}

// An unset variable in place of KEY resets everything, so that must not happen silently.
int reset_and_report(const std::string& name, const std::string& key) {
  const auto forgotten = reset_jobs(name, key);
  if (!forgotten) {
    return failed_or_unavailable(forgotten.error());
  }
  if (key.empty()) {
    const auto& schedule = forgotten->schedule;
    complain(fmt::format("lock {}: forgot {}{} finished {}{}", name,
                         forgotten->has_archive ? "more than " : "", forgotten->keys,
                         forgotten->keys == 1 ? "job" : "jobs",
                         schedule ? " and the schedule '" + schedule->text() + "'" : ""));
  } else if (forgotten->keys == 0) {
    complain(fmt::format(
        "lock {} has no finished job {}, so nothing was reset; dex-lock once {} lists the keys",
        name, quoted_text(key), name));
  }
  return kOk;
}

int snooze_and_report(const std::string& name, const std::string& duration) {
  const auto length = parse_idle_time(duration, std::chrono::seconds(0), "--snooze");
  if (!length) {
    return usage_error("once: " + length.error().text);
  }
  const auto until =
      length->count() > 0 ? std::optional<WallTime>(wall_time() + *length) : std::nullopt;
  if (const auto stored = snooze_job(name, until); !stored) {
    return failed_or_unavailable(stored.error());
  }
  complain("lock " + name +
           (until ? ": alerts are snoozed until " + shown_moment(*until) + "; the job still runs"
                  : ": alerts are on"));
  return kOk;
}

int store_and_report_schedule(const std::string& name, const std::string& text,
                              const std::optional<std::string>& grace_text,
                              std::span<const std::string> command) {
  const auto grace = parse_idle_time(grace_text.value_or("0"), std::chrono::seconds(0), "--grace");
  if (!grace) {
    return usage_error("once: " + grace.error().text);
  }
  const auto schedule = Schedule::parse(text);
  if (!schedule) {
    return usage_error("once: --schedule " + quoted_text(text) + ": " + schedule.error().text);
  }
  if (const auto warning = backward_range_warning(*schedule)) {
    complain(*warning);
  }
  ScheduleRequest request = schedule_request(name, *schedule, wall_time(), command);
  request.is_start = false;
  request.grace = grace_text ? std::optional<std::chrono::seconds>(*grace) : std::nullopt;
  const auto outcome = store_job_schedule(
      name, [request](const Record& record) { return planned_schedule(request, record); });
  if (!outcome || outcome->not_stored) {
    return failed_or_unavailable(outcome ? *outcome->not_stored : outcome.error());
  }
  const auto plan = plan_schedule(request, outcome->before);
  if (!plan) {
    return failed_by(plan.error());
  }
  const auto before = stored_schedule(outcome->before);
  const std::string change = !plan->has_changed_times ? "already has the schedule"
                             : before ? "changed the schedule from '" + before->text() + "' to"
                                      : "stored the schedule";
  const DueTime now = whole_seconds(request.now);
  complain(fmt::format("lock {}: {} '{}'{}; next due {}", name, change, plan->stored.text(),
                       grace_text ? "; the grace period is now " + duration_text(*grace) : "",
                       plan->schedule.moment_text(plan->schedule.next_after(now), now)));
  return kOk;
}

int print_finished_jobs(const std::string& name, const std::string& key, bool json) {
  const auto jobs = list_jobs(name, key);
  if (!jobs) {
    return failed_or_unavailable(jobs.error());
  }
  const bool found = key.empty() || !jobs->latest.empty() || jobs->older > 0;
  const int said = json ? print(json_of(name, *jobs)) : found ? print(table(*jobs, key)) : 0;
  if (key.empty() && !json && ::isatty(STDOUT_FILENO) != 0) {
    const SiteReading site = read_lock_quickly(name);
    report_schedule(site, site.lock(name));
  }
  return said != 0 ? said : found ? kOk : kNot;
}

constexpr const char* kOnceDescription =
    "Lists the jobs that `dex-lock run --once` or `--schedule` has completed under the lock "
    "NAME. A key stays done until it is reset, and the latest 16 have details. If you pass KEY, "
    "the exit status is 0 if that job is done and 1 otherwise. This command also stores and "
    "removes a job's schedule, "
    "and snoozes its alerts.";

constexpr const char* kOnceExamples = R"(examples:
  # list the nightly jobs that have completed
  dex-lock once nightly
  # allow a job to run again; the key of a scheduled job is its due time
  dex-lock once nightly 2026-12-29T03:07:00Z --reset
  # store or change a job's schedule and command without running it
  dex-lock once backup --schedule '7 3 * * *' -- make-backup
  # silence the alerts of a scheduled job for two days
  dex-lock once backup --snooze 2d
  # retire a scheduled job, so that it is no longer reported as late
  dex-lock once backup --reset
)";

}  // namespace

int once_command(std::span<const std::string> words) {
  CLI::App app(kOnceDescription, "dex-lock once");
  app.group("Hold a lock");
  app.footer(kOnceExamples);
  std::string name;
  std::string key;
  bool reset = false;
  bool json = false;
  app.add_option("NAME", name, "name of the lock")->required();
  auto* key_option = app.add_option("KEY", key, "select only the job with this key");
  auto* reset_flag = app.add_flag(
      "--reset", reset,
      "allow the job to run again; without KEY, reset all jobs and remove the schedule");
  auto* json_flag = app.add_flag("--json", json, "print one line of JSON")->excludes(reset_flag);
  std::optional<std::string> schedule;
  auto* schedule_option =
      app.add_option(
             "--schedule", schedule,
             "store this cron expression without running the job; `dex-lock check` expects a "
             "run from its next due time on")
          ->type_name("EXPRESSION")
          ->excludes(reset_flag, json_flag);
  std::vector<std::string> pieces;  // CLI11 splits a word such as [a,b], so these are not used.
  const auto* command_option =
      app.add_option("COMMAND", pieces,
                     "the job's command and arguments, exactly as in its cron line; other commands "
                     "under the lock then do not count as the job")
          ->needs(schedule_option);
  std::string grace;
  app.add_option("--grace", grace,
                 "with --schedule, store this grace period; give `dex-lock run` the same one")
      ->type_name("DURATION")
      ->needs(schedule_option);
  std::string snooze;
  app.add_option("--snooze", snooze,
                 "silence the alerts of a scheduled job for this long; 0 ends the snooze")
      ->type_name("DURATION")
      ->excludes(key_option, reset_flag, json_flag, schedule_option);
  if (const auto error = unquoted_schedule_error(words)) {
    return usage_error("once: " + *error);
  }
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (const auto clear = check_ignored_configs(); !clear) {
    return failed_by(clear.error());
  }
  if (app.count("--schedule") > 0) {
    // The first word of the command was parsed as KEY.
    const auto command =
        words.last(key_option->count() +
                   static_cast<std::size_t>(std::ranges::count(app.parse_order(), command_option)));
    if (!command.empty() &&
        std::ranges::count(words.first(words.size() - command.size()), "--") == 0) {
      return usage_error("once: --schedule takes no KEY; put the job's command after --");
    }
    return store_and_report_schedule(name, schedule.value_or(""),
                                     app.count("--grace") > 0 ? std::optional(grace) : std::nullopt,
                                     command);
  }
  if (app.count("--snooze") > 0) {
    return snooze_and_report(name, snooze);
  }
  if (key_option->count() > 0 && key.empty()) {
    return usage_error("once: KEY must not be empty");
  }
  return reset ? reset_and_report(name, key) : print_finished_jobs(name, key, json);
}

int value_command(std::span<const std::string> words) {
  CLI::App app(
      "Prints the value stored with the lock NAME, such as a job's checkpoint or the deployed "
      "version. Exits with 1 if no value is stored. The exclusive holder of the lock can store a "
      "value with --set.",
      "dex-lock value");
  app.group("Hold a lock");
  app.footer(R"(examples:
  # in a job under `dex-lock run import`: resume where the last run stopped
  from=$(dex-lock value import) || [ $? -eq 1 ] || exit
  dex-lock value import --set $((from + 1000))
)");
  std::string name;
  std::string text;
  bool json = false;
  app.add_option("NAME", name, "name of the lock")->required();
  auto* set_option =
      app.add_option("--set", text, "store this value; you must hold the lock")->type_name("TEXT");
  const auto* owner = add_owner_option(app);
  app.add_flag("--json", json, "print one line of JSON")->excludes(set_option);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (set_option->count() > 0) {
    const auto token = held_token(name, owner_in(*owner));
    return token ? job_ended(store_value_for(name, *token, text))
                 : failed_or_unavailable(token.error());
  }
  const auto value = read_value(name);
  if (!value) {
    return failed_or_unavailable(value.error());
  }
  const bool stored = value->has_value();
  int said = 0;
  if (json) {
    said = print(json_answer()
                     .add("name", name)
                     .add("value", stored ? std::optional((*value)->text) : std::nullopt)
                     .add("token", stored ? std::optional((*value)->token) : std::nullopt)
                     .text() +
                 '\n');
  } else if (stored) {
    said = print((*value)->text + '\n');
  }
  return said != 0 ? said : stored ? kOk : kNot;
}

int ask_command(std::span<const std::string> words) {
  CLI::App app(
      "Asks the current holder to release the lock NAME, then waits for the release or for an "
      "answer. The holder is free to keep the lock. Exits with 0 if the holder no longer has the "
      "lock, or with 1 if it still does.",
      "dex-lock ask");
  app.group("Hold a lock");
  app.footer(R"(examples:
  # ask the holder to release the staging system
  dex-lock ask staging --message "demo at 3 pm"
  # answer as the holder, after `dex-lock run --on-wanted` has notified you
  dex-lock ask staging --answer "yours at 2:30"
)");
  std::string name;
  std::string message;
  std::string answer;
  std::string wait = "10";
  app.add_option("NAME", name, "name of the lock")->required();
  auto* message_option =
      app.add_option("--message", message, "message to send to the holder")->type_name("TEXT");
  auto* wait_option =
      app.add_option("--wait", wait, "wait up to this long for a release or an answer")
          ->type_name("SECONDS")
          ->capture_default_str();
  auto* answer_option =
      app.add_option("--answer", answer, "answer requests for a lock that you hold")
          ->type_name("TEXT")
          ->excludes(message_option)
          ->excludes(wait_option);
  const auto* owner = add_owner_option(app);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (answer_option->count() > 0) {
    const auto token = held_token(name, owner_in(*owner));
    return token ? job_ended(answer_for(name, *token, answer))
                 : failed_or_unavailable(token.error());
  }
  milliseconds limit{};
  if (!read_duration(wait, kStopLimits, "--wait", limit)) {
    return static_cast<int>(ExitStatus::usage);
  }
  const auto outcome = ask_holder(name, message, limit);
  if (!outcome) {
    return failed_or_unavailable(outcome.error());
  }
  if (outcome->free && !outcome->closed.empty()) {
    complain((outcome->holder.empty() ? name + " is not held" : name + " was released") +
             ", but it is " + shown_text(outcome->closed));
    return kOk;
  }
  if (outcome->free) {
    complain(outcome->holder.empty() ? name + " is not held"
                                     : "released; " + name + " is now " + outcome->holder);
    return kOk;
  }
  complain(outcome->holder +
           (outcome->answer.empty()
                ? "; the holder did not answer (it may have been started without --on-wanted)"
                : "; the holder answered: " + shown_text(outcome->answer)));
  return kNot;
}

}  // namespace dexlock
