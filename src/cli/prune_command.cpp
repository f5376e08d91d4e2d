#include "cli/prune_command.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <vector>

#include "base/plural.hpp"
#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/confirmation.hpp"
#include "cli/text/progress_line.hpp"
#include "cli/text/pruned_outcomes_text.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/scheduled_jobs.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/prune.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

std::string prune_plan_text(const PrunePlan& plan, const PruneOptions& options) {
  std::string text = "to remove: " + plural(plan.unused, "lock");
  if (!plan.examples.empty()) {
    text += fmt::format(" ({}{})", fmt::join(plan.examples, " "),
                        plan.unused > plan.examples.size() ? " ..." : "");
  }
  text += '\n' + pruned_outcomes_text(plan.outcomes);
  text += fmt::format(
      "to keep:   {} held or awaited, {} with a value, done keys or other state, {} used in the "
      "last {}{}\n",
      plan.in_use, plan.with_state, plan.recent, duration_text(options.idle),
      plan.unmatched == 0 ? "" : fmt::format(", {} with other names", plan.unmatched));
  if (plan.in_use > 0) {
    text += "  a lock whose holder crashed counts as held until the next client takes it over\n";
  }
  if (const std::size_t servers = plan.servers_with_old_copies; servers > 0) {
    text += fmt::format(
        "{} the old copies of all locks from before the last reconfigure, on {} {}\n"
        "  if that change reported damaged locks or lost servers, you may need them for "
        "recovery\n{}",
        options.delete_old_copies ? "to remove:" : "to keep:  ", servers,
        servers == 1 ? "server" : "servers",
        options.delete_old_copies ? "" : "  to delete them, pass --old-copies\n");
  }
  return text;
}

std::string key_pruning_text(const PrunePlan& plan, const PruneOptions& options) {
  return fmt::format(
      "to remove: {}{}\nto keep:   {} from the last {}, {} of other locks, and the latest keys of "
      "each lock\n",
      plural(plan.unused, "done key"),
      plan.unused == 0 ? ""
                       : fmt::format(", whose jobs can then run again (locks: {})",
                                     fmt::join(plan.examples, " ")),
      plan.recent, duration_text(options.idle), plan.unmatched);
}

// CLI11 would read a pattern such as [ab] as a list, and [] as no pattern at all. A trailing space,
// which no lock name has, prevents that.
std::vector<std::string> with_padded_patterns(std::span<const std::string> words) {
  std::vector<std::string> padded(words.begin(), words.end());
  for (std::string& word : padded) {
    word += word.ends_with(']') ? " " : "";
  }
  return padded;
}

std::vector<std::string> prune_patterns_in(const CLI::Option& option) {
  std::vector<std::string> patterns = option.results();
  for (std::string& pattern : patterns) {
    if (pattern.ends_with("] ")) {
      pattern.pop_back();
    }
  }
  return patterns.empty() ? std::vector<std::string>{"*"} : patterns;
}

int prune_locks(PruneOptions options, const std::vector<std::string>& patterns, bool yes,
                bool dry_run, bool of_keys) {
  ProgressLine progress;
  options.on_progress = [&progress](std::size_t done, std::size_t total) {
    progress.show("removing", done, total);
  };
  const auto pruning =
      of_keys ? prepare_done_key_pruning(options, patterns) : Pruning::prepare(options, patterns);
  if (!pruning) {
    return failed_by(pruning.error());
  }
  const PrunePlan& plan = (*pruning)->plan();
  for (const std::string& warning : plan.warnings) {
    complain(warning);
  }
  const std::string text =
      of_keys ? key_pruning_text(plan, options) : prune_plan_text(plan, options);
  if (const int status = print(text); status != 0 || dry_run) {
    return status;
  }
  const bool deletes_copies = options.delete_old_copies && plan.servers_with_old_copies > 0;
  if ((plan.unused > 0 || deletes_copies) && !yes &&
      !is_confirmed(of_keys ? "no keys were removed" : "no locks were removed")) {
    return static_cast<int>(ExitStatus::usage);
  }
  const auto pruned = (*pruning)->run();
  progress.clear();
  if (!pruned) {
    return failed_by(pruned.error());
  }
  for (const std::string& warning : pruned->warnings) {
    complain(warning);
  }
  return print(
      "removed " + plural(pruned->removed, of_keys ? "done key" : "lock") +
      (pruned->skipped == 0
           ? "\n"
           : fmt::format("; skipped {} that changed meanwhile or could not be updated on every "
                         "server\n",
                         pruned->skipped)));
}

}  // namespace

int prune_command(std::span<const std::string> words) {
  CLI::App app(
      "Removes unused locks from the lock servers. A lock is kept if it has a holder, waiters, a "
      "value, done keys, a reservation, a freeze or a holder that still has to be fenced. A "
      "removed lock loses the outcome of its last run, which `dex-lock check` needs. You can use a "
      "removed name again, and its fencing tokens keep increasing. All servers must be reachable, "
      "and "
      "locks keep working while the command runs. If it is interrupted, run it again.",
      "dex-lock prune");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # show how many locks have not been used for a week
  dex-lock prune --dry-run
  # remove the locks under files/ that have not been used for a day
  dex-lock prune 'files/*' --idle 1d --yes
  # let the jobs of the lock mail run again if they finished over a year ago
  dex-lock prune mail --done-keys --idle 365d
)");
  PruneOptions options;
  std::string idle;
  bool yes = false;
  bool dry_run = false;
  bool of_keys = false;
  const auto* patterns = app.add_option("PATTERN",
                                        "remove only names that match one of these shell patterns, "
                                        "such as 'files/*'; * also matches slashes")
                             ->type_name("PATTERN")
                             ->expected(1, -1)
                             ->allow_extra_args();
  const auto* idle_option =
      app.add_option("--idle", idle, "keep locks that were used within this time (default: 7d)")
          ->type_name("DURATION");
  auto* old_copies =
      app.add_flag("--old-copies", options.delete_old_copies,
                   "also delete the old copies of the locks that reconfigure has kept");
  app.add_flag("--done-keys", of_keys,
               "instead of locks, remove their old --once keys, so that those jobs can run again")
      ->excludes(old_copies);
  app.add_flag("--dry-run", dry_run, "show the plan without changing anything");
  app.add_flag("--yes", yes, "do not ask for confirmation");
  if (const auto status = parse_words(app, with_padded_patterns(words))) {
    return *status;
  }
  if (const auto advice = unquoted_duration(app, words)) {
    return usage_error(*advice);
  }
  if (idle_option->count() > 0) {
    const auto given = parse_idle_time(idle, std::chrono::seconds(0), "--idle");
    if (!given) {
      complain(given.error().text);
      return static_cast<int>(ExitStatus::usage);
    }
    options.idle = *given;
  }
  return prune_locks(options, prune_patterns_in(*patterns), yes, dry_run, of_keys);
}

}  // namespace dexlock
