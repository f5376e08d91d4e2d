#include "cli/inspect/history_command.hpp"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>

#include "cli/inspect/look_options.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"
#include "os/moment_text.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

constexpr const char* kMayLack =
    "this list may omit old holders, especially if a server has crashed or was lost";

std::string how_text(const std::string& how) {
  return how == "expired" ? "expired, taken over" : how == "ended" ? "ended, not known how" : how;
}

std::string hold_outcome_text(const HoldStatus& hold, const LockStatus& lock) {
  if (!hold.outcome) {
    const RunResult result = result_of_hold(hold, lock);
    return std::string(run_word(result)) +
           (result == RunResult::crashed && hold.how == "holding"
                ? "; listed as holding until the next client takes over"
                : "");
  }
  const JobOutcome& outcome = *hold.outcome;
  return fmt::format("{:<9}  exit {}{} on {}, started {}, took {}", run_word(outcome),
                     outcome.exit_status, exit_status_hint(outcome), shown_text(outcome.host),
                     shown_moment(unix_time_of(outcome.started)), shown_time(outcome.duration));
}

std::string table(const std::vector<HoldStatus>& holds, const LockStatus& lock) {
  std::size_t who_width = std::string_view("WHO").size();
  for (const HoldStatus& hold : holds) {
    who_width = std::max(who_width, shown_text(hold.who).size());
  }
  std::string text;
  const auto row = [&](std::string_view token, std::string_view from, std::string_view to,
                       std::string_view how, std::string_view who, std::string_view outcome) {
    text += fmt::format("{:>6}  {:<19}  {:<19}  {:<20}  ", token, from, to, how);
    text += outcome.empty() ? fmt::format("{}\n", who)
                            : fmt::format("{:<{}}  {}\n", who, who_width, outcome);
  };
  TableTimes times;
  row("TOKEN", "FROM", "TO", "HOW", "WHO", "OUTCOME");
  for (const HoldStatus& hold : holds) {
    row(std::to_string(hold.token), times.cell(hold.from), times.cell(hold.to), how_text(hold.how),
        hold.who.empty() ? "-" : shown_text(hold.who), hold_outcome_text(hold, lock));
  }
  return times.with_zone(text);
}

}  // namespace

int history_command(std::span<const std::string> words) {
  CLI::App app(
      "Shows up to 20 recent holders of a lock, newest first, with the outcome of each run. Plain "
      "SSH servers keep no history, "
      "so they report only the current holder, the previous holder and the last run.",
      "dex-lock history");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # find out who held the lock last night
  dex-lock history backup
)");
  std::string name;
  LookOptions look{.majority_is_enough = true};
  app.add_option("NAME", name, "name of the lock")->required();
  look.add_to(app);
  const auto inspector = look.open(app, words);
  if (!inspector) {
    return inspector.error();
  }
  const auto sight = (*inspector)->history(name);
  if (!sight) {
    return failed_by(sight.error());
  }
  int status = status_after(sight->servers, sight->troubles,
                            shown_verdict(sight->servers, (*inspector)->store_facts()));
  if (!sight->servers.usable) {
    return status;
  }
  // The history does not say whether a current holder has lapsed, or whether the job is late.
  // It is also empty if the servers deny access to the lock.
  const SiteReading site =
      status == 0 ? *read_site(**inspector, {.pattern = name, .is_name = true}) : SiteReading();
  const LockStatus lock = site.doubt.empty() ? site.lock(name) : LockStatus();
  if (!site.doubt.empty()) {
    complain(unconfirmed_reading_text(name));
    status = static_cast<int>(ExitStatus::not_held);
  }
  if (!look.json) {
    complain(kMayLack);
    report_schedule(site, lock);
  }
  const int said = print(look.json ? json_answer(*sight, lock) + '\n' : table(sight->holds, lock));
  return said != 0 ? said : status;
}

}  // namespace dexlock
