#include "cli/job_commands.hpp"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <optional>

#include "cli/args/parse.hpp"
#include "cli/run/outer_runs.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/inspection.hpp"
#include "dexlock/job.hpp"
#include "dexlock/value.hpp"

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
  return fail(Errc::lease_lost, "lock " + name +
                                    " is not held here: this must be called inside dex-lock run, "
                                    "or by the program that got the lock with get-lock");
}

// Apart from the answer no.
int job_failed(const Error& error) {
  const bool later = error.code == Errc::no_quorum || error.code == Errc::outcome_unknown;
  const int status = failed_by(error);
  return later ? static_cast<int>(ExitStatus::unavailable) : status;
}
int job_ended(const Result<void>& result) { return result ? kOk : job_failed(result.error()); }

std::optional<milliseconds> since_1970(const JobDone& job) {
  return std::chrono::duration_cast<milliseconds>(job.at.time_since_epoch());
}

std::string table(const JobList& jobs, const std::string& key) {
  std::string text = fmt::format("{:<24}  {:>6}  {:<19}  {}\n", "KEY", "TOKEN", "AT", "WHO");
  for (const JobDone& job : jobs.latest) {
    text += fmt::format("{:<24}  {:>6}  {:<19}  {}\n", shown_text(job.key), job.token,
                        shown_moment(since_1970(job)), shown_text(job.who));
  }
  if (jobs.older > 0 && key.empty()) {
    text += fmt::format("(and {} older, which can be checked by key)\n", jobs.older);
  } else if (jobs.older > 0) {
    text += fmt::format("{:<24}  {:>6}  {:<19}  {}\n", shown_text(key), "-", "-", "-");
  }
  return text;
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

}  // namespace

int once_command(std::span<const std::string> words) {
  CLI::App app(
      "Shows the jobs that `dex-lock run --once` has done under the lock NAME. A lock remembers at "
      "least 256 keys, with details for the latest 16. With KEY: status 0 if that job is done, "
      "else 1.",
      "dex-lock once");
  app.group("Hold a lock");
  app.footer(R"(examples:
  # which nights have their report?
  dex-lock once nightly
  # let the job run once more today
  dex-lock once nightly $(date +%F) --reset
)");
  std::string name;
  std::string key;
  bool reset = false;
  bool json = false;
  app.add_option("NAME", name, "the lock")->required();
  auto* key_option = app.add_option("KEY", key, "this job only");
  auto* reset_flag =
      app.add_flag("--reset", reset, "forget that it is done; without KEY: all jobs");
  app.add_flag("--json", json, "print one line of JSON")->excludes(reset_flag);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (key_option->count() > 0 && key.empty()) {
    return usage_error("once: KEY is empty");
  }
  if (reset) {
    return job_ended(forget_jobs(name, key));
  }
  const auto jobs = list_jobs(name, key);
  if (!jobs) {
    return job_failed(jobs.error());
  }
  const bool found = key.empty() || !jobs->latest.empty() || jobs->older > 0;
  const int said = json ? print(json_of(name, *jobs)) : found ? print(table(*jobs, key)) : 0;
  return said != 0 ? said : found ? kOk : kNot;
}

int value_command(std::span<const std::string> words) {
  CLI::App app(
      "Prints the value stored with the lock NAME: where a job goes on, which version is live. "
      "Status 1: none is. Whoever holds the lock alone stores one with --set.",
      "dex-lock value");
  app.group("Hold a lock");
  app.footer(R"(examples:
  # in a job under `dex-lock run import`: go on where the last one ended
  from=$(dex-lock value import) || [ $? -eq 1 ] || exit
  dex-lock value import --set $((from + 1000))
)");
  std::string name;
  std::string text;
  bool json = false;
  app.add_option("NAME", name, "the lock")->required();
  auto* set_option =
      app.add_option("--set", text, "store this; the lock must be held here")->type_name("TEXT");
  const auto* owner = add_owner_option(app);
  app.add_flag("--json", json, "print one line of JSON")->excludes(set_option);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (set_option->count() > 0) {
    const auto token = held_token(name, owner_in(*owner));
    return token ? job_ended(store_value_for(name, *token, text)) : job_failed(token.error());
  }
  const auto value = read_value(name);
  if (!value) {
    return job_failed(value.error());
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
      "Asks whoever holds the lock NAME to let it go, and waits for that or for an answer. Nothing "
      "is taken from anybody. Status 0: nobody who was asked holds it any more; 1: it is held "
      "still.",
      "dex-lock ask");
  app.group("Hold a lock");
  app.footer(R"(examples:
  # may I have the staging system?
  dex-lock ask staging --message "demo at 3 pm"
  # its holder hears that by `dex-lock run --on-wanted`, and answers
  dex-lock ask staging --answer "yours at half past two"
)");
  std::string name;
  std::string message;
  std::string answer;
  std::string wait = "10";
  app.add_option("NAME", name, "the lock")->required();
  auto* message_option =
      app.add_option("--message", message, "what to tell the holder")->type_name("TEXT");
  auto* wait_option = app.add_option("--wait", wait, "wait so long for the lock or an answer")
                          ->type_name("SECONDS")
                          ->capture_default_str();
  auto* answer_option =
      app.add_option("--answer", answer, "as the holder: what to tell those who ask")
          ->type_name("TEXT")
          ->excludes(message_option)
          ->excludes(wait_option);
  const auto* owner = add_owner_option(app);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (answer_option->count() > 0) {
    const auto token = held_token(name, owner_in(*owner));
    return token ? job_ended(answer_for(name, *token, answer)) : job_failed(token.error());
  }
  milliseconds limit{};
  if (!read_duration(wait, kStopLimits, "--wait", limit)) {
    return static_cast<int>(ExitStatus::usage);
  }
  const auto outcome = ask_holder(name, message, limit);
  if (!outcome) {
    return job_failed(outcome.error());
  }
  if (outcome->free && !outcome->closed.empty()) {
    complain((outcome->holder.empty() ? "nobody holds " + name : name + " was released") +
             ", but it is " + shown_text(outcome->closed));
    return kOk;
  }
  if (outcome->free) {
    complain(outcome->holder.empty() ? "nobody holds " + name
                                     : "released; " + name + " is now " + outcome->holder);
    return kOk;
  }
  complain(outcome->holder + (outcome->answer.empty()
                                  ? "; no answer: it may not listen (run --on-wanted)"
                                  : "; its answer: " + shown_text(outcome->answer)));
  return kNot;
}

}  // namespace dexlock
