#include "cli/inspect/list_command.hpp"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <utility>

#include "cli/inspect/look_options.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/last_run_text.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {
namespace {

std::string table(const std::vector<LockStatus>& locks, const JobStates& jobs) {
  constexpr std::size_t kNameColumnsMax = 40;
  constexpr std::string_view kReserved = "reserved";
  std::size_t width = 4;
  std::size_t state_width = 6;
  for (const LockStatus& lock : locks) {
    state_width = lock.is_reserved() ? kReserved.size() : state_width;
    width = std::max(width, std::min(lock.name.size(), kNameColumnsMax));
  }
  std::string text;
  const auto row = [&](std::string_view name, std::string_view state, std::string_view token,
                       std::string_view age, std::string_view waiting, std::string_view holder) {
    text += fmt::format("{:<{}}  {:<{}}  {:>6}  {:>8}  {:>4}  {}\n", name, width, state,
                        state_width, token, age, waiting, holder);
  };
  row("LOCK", "STATE", "TOKEN", "BEAT", "WAIT", "HOLDER");
  for (const LockStatus& lock : locks) {
    const std::string waiting = std::to_string(lock.waiter_count());
    const std::string closed =
        lock.closed.empty() ? "" : "(" + shown_text(explained_gate(lock.closed)) + ")";
    const auto& snooze = jobs.of(lock).snooze;
    std::string snoozed = snooze ? " (" + shown_text(snooze_summary(*snooze)) + ")" : "";
    for (const HolderStatus& holder : lock.holders) {
      const std::string lapse = holder.lapsed ? " (" + holder.lapse() + ")" : "";
      row(lock.name, holder.lapsed ? "lapsed" : "held", std::to_string(holder.token),
          silence_text(holder), waiting,
          shown_text(holder.who) + lapse + (closed.empty() ? "" : ' ' + closed) +
              std::exchange(snoozed, ""));
    }
    const std::string token = std::to_string(lock.last_token);
    // Only the first row of a lock without a holder has room for the last run.
    std::string run = lock.is_held() ? "" : shown_text(last_run_summary(lock, jobs));
    run = run.empty() ? "" : " (last run: " + run + ")";
    run += snoozed;
    if (!lock.is_held() && !(lock.is_reserved() && closed.empty())) {
      row(lock.name, closed.empty() ? "free" : "closed", token, "-", waiting,
          (closed.empty() ? "-" : closed) + std::exchange(run, ""));
    }
    for (const LockReservation& reservation : lock.reservations) {
      row(lock.name, kReserved, token, "-", waiting,
          shown_text(reservation_text(reservation)) + std::exchange(run, ""));
    }
  }
  return text;
}

}  // namespace

int list_command(std::span<const std::string> words) {
  CLI::App app(
      "Lists all locks on the reachable lock servers. TOKEN is the holder's fencing token, or the "
      "last token granted. BEAT is the time since the holder's last heartbeat. "
      "WAIT is the number of waiters. The state \"lapsed\" means that the holder's "
      "lease has expired, so the next client that requests the lock will acquire it. Each "
      "reservation has a row with the state \"reserved\".",
      "dex-lock list");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # list all locks
  dex-lock list
  # print the names of the held locks under db/
  dex-lock list --json 'db/*' | jq -r '.locks[] | select(.held) | .name'
)");
  std::string pattern = "*";
  LookOptions look{.majority_is_enough = true};
  app.add_option(
         "PATTERN", pattern,
         "list only names that match this shell pattern, such as 'db/*'; * also matches slashes")
      ->type_name("PATTERN");
  look.add_to(app);
  const auto inspector = look.open(app, words);
  if (!inspector) {
    return inspector.error();
  }
  const auto site = read_site(**inspector, {.pattern = pattern});
  if (!site) {
    return failed_by(site.error());
  }
  const int status = status_after(site->servers, site->locks.troubles, site->doubt);
  if (!site->servers.usable) {
    return status;
  }
  const int said = print(look.json ? json_answer(site->locks, site->jobs) + '\n'
                                   : table(site->locks.locks, site->jobs));
  return said != 0 ? said : status;
}

}  // namespace dexlock
