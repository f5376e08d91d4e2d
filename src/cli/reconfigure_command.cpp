#include "cli/reconfigure_command.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <string>
#include <utility>
#include <vector>

#include "base/plural.hpp"
#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/confirmation.hpp"
#include "cli/text/json_text.hpp"
#include "cli/text/progress_line.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/admin_support.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/reconfigure.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kNamesShown = 10;

std::string_view word_of(PlannedMember::Part part) {
  switch (part) {
    case PlannedMember::Part::stays:
      return "stays";
    case PlannedMember::Part::joins:
      return "joins";
    case PlannedMember::Part::leaves:
      return "leaves";
  }
  return "";
}

std::string names_text(std::string_view what, const std::vector<std::string>& names) {
  if (names.empty()) {
    return "";
  }
  const std::size_t shown = std::min(names.size(), kNamesShown);
  return fmt::format(
      "{}: {}{}\n", what,
      fmt::join(names.begin(), names.begin() + static_cast<std::ptrdiff_t>(shown), " "),
      names.size() > shown ? fmt::format(" and {} more", names.size() - shown) : "");
}

std::string plan_text(const ReconfigurationPlan& plan) {
  std::string text;
  for (const PlannedMember& member : plan.members) {
    text += fmt::format("{:<7} {}{}\n", word_of(member.part), member.address,
                        member.trouble.empty() ? "" : "  (" + shown_message(member.trouble) + ")");
  }
  text += fmt::format("{}, {} held; locks will be unavailable for up to about {}\n",
                      plural(plan.locks, "lock"), plan.held, shown_time(plan.pause));
  text += fmt::format("server failures tolerated: {} now, {} after the change\n", plan.may_fail_now,
                      plan.may_fail_after);
  for (const std::string& note : plan.notes) {
    text += shown_message(note, "\n  ") + '\n';
  }
  text +=
      names_text("holders may lose these locks because their timeouts are too short for the pause",
                 plan.too_brief);
  text +=
      names_text("these locks are damaged on too many servers and will be frozen", plan.to_freeze);
  text += names_text("these locks may have lost their latest holder, value or frozen state",
                     plan.doubtful);
  if (plan.wait.count() > 0) {
    text += fmt::format(
        "the lost servers may have stored other locks and holders that cannot be listed here\n"
        "will wait {} for leases to expire; a job whose timeout plus stop timeout is longer may "
        "still be running then, and its lock could get a second holder\n"
        "if any client uses a longer timeout, pass it with --longest-timeout\n",
        shown_time(plan.wait));
  }
  return text;
}

std::string_view activity_of(ReconfigurationProgress::Stage stage) {
  return stage == ReconfigurationProgress::Stage::checking ? "checking" : "copying";
}

std::string plan_json(const ReconfigurationPlan& plan, const Reconfigured* done) {
  std::vector<std::string> members;
  for (const PlannedMember& member : plan.members) {
    members.push_back(JsonObject()
                          .add("server", member.address)
                          .add("part", word_of(member.part))
                          .add_if("trouble", member.trouble)
                          .text());
  }
  return json_answer()
             .add("done", done != nullptr)
             .add("changes", plan.changes)
             .add("group", plan.group)
             .add("epoch", done != nullptr ? done->epoch : plan.epoch)
             .add_json("servers", json_array(members))
             .add("locks", plan.locks)
             .add("held", plan.held)
             .add("may_fail_now", plan.may_fail_now)
             .add("may_fail_after", plan.may_fail_after)
             .add("pause_ms", (done != nullptr ? done->pause : plan.pause).count())
             .add_json("too_brief", json_strings(plan.too_brief))
             .add_json("doubtful", json_strings(plan.doubtful))
             .add_json("frozen", json_strings(done != nullptr ? done->frozen : plan.to_freeze))
             .add_json("notes", json_strings(plan.notes))
             .add("wait_ms", plan.wait.count())
             .add_json("troubles",
                       json_strings(done != nullptr ? done->troubles : std::vector<std::string>()))
             .text() +
         '\n';
}

void report_damaged_locks(const Reconfigured& done) {
  for (const std::string& name : done.frozen) {
    complain(
        fmt::format("lock {0} is now frozen because its data was damaged on too many servers; "
                    "check that no job is using it, then run dex-lock unfreeze {0}",
                    name));
  }
  for (const std::string& file : done.lost) {
    complain(
        fmt::format("cannot copy the lock file {} because it is damaged on too many servers; stop "
                    "any job that holds that lock",
                    file));
  }
}

int report_result(const ReconfigurationPlan& plan, const Reconfigured& done, bool is_from_minority,
                  bool json) {
  for (const std::string& trouble : done.troubles) {
    complain("the change is incomplete; fix the problem below and run the command again | " +
             trouble);
  }
  report_damaged_locks(done);
  if (is_from_minority) {
    complain(
        "keep the lost servers off until every client has the new lock_servers, because they could "
        "grant the same locks to clients with the old list; if one returns, run dex-lock retire "
        "with its address");
  }
  return print(json ? plan_json(plan, &done)
                    : fmt::format("done: epoch {}, {}, unavailable for {}. Update "
                                  "lock_servers on the other clients {}\n",
                                  done.epoch, plural(done.locks, "lock"), shown_time(done.pause),
                                  is_from_minority ? "now" : "when convenient"));
}

int print_member_plan(const ReconfigurationPlan& plan, bool json) {
  if (json || plan.changes) {
    return print(json ? plan_json(plan, nullptr) : plan_text(plan));
  }
  for (const std::string& note : plan.notes) {
    complain("note: " + note);
  }
  return print("the group already matches lock_servers: nothing to do\n");
}

// Prints the plan, asks for confirmation, and carries the change out.
int change_servers(ReconfigurationOptions options, bool yes, bool dry_run, bool json) {
  ProgressLine progress;
  options.on_progress = [&progress](const ReconfigurationProgress& state) {
    if (state.stage == ReconfigurationProgress::Stage::copying && state.done + state.total == 0) {
      return;
    }
    progress.show(activity_of(state.stage), state.done, state.total);
  };
  if (dry_run) {
    const auto preview = preview_reconfiguration(options);
    progress.clear();
    return preview ? print_member_plan(*preview, json) : failed_by(preview.error());
  }
  auto change = Reconfiguration::prepare(options);
  progress.clear();
  if (!change) {
    return failed_by(change.error());
  }
  const ReconfigurationPlan& plan = (*change)->plan();
  for (const Reconfigured& earlier : plan.completed) {
    complain(fmt::format("completed an interrupted change of servers (epoch {}, {})", earlier.epoch,
                         plural(earlier.locks, "lock")));
    report_damaged_locks(earlier);
  }
  if (!plan.changes) {
    return print_member_plan(plan, json);
  }
  if (const int said = json ? 0 : print(plan_text(plan)); said != 0) {
    return said;
  }
  if (!yes && !is_confirmed("the servers were not changed")) {
    return static_cast<int>(ExitStatus::usage);
  }
  const auto done = (*change)->run();
  progress.clear();
  return done ? report_result(plan, *done, options.from_minority.has_value(), json)
              : failed_by(done.error());
}

}  // namespace

int reconfigure_command(std::span<const std::string> words) {
  CLI::App app(
      "Adds, removes or replaces lock servers so that the group matches lock_servers. Holders keep "
      "their locks, and waiters keep their place in the queue. Run it on one client, then update "
      "lock_servers on the others. If the command is interrupted, run it again.",
      "dex-lock reconfigure");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # replace a lost server, after editing lock_servers
  dex-lock reconfigure
  # show the plan without changing anything
  dex-lock reconfigure --dry-run
  # run on a host that has never used the old list
  dex-lock reconfigure --from 'lock1 lock2 lock3'
  # recover after permanently losing two of three servers; if ID is wrong,
  # the command prints the correct one
  dex-lock reconfigure --from-minority ID --longest-timeout 1h
)");
  std::string from;
  std::string group;
  std::string longest;
  bool yes = false;
  bool dry_run = false;
  bool json = false;
  const auto* from_option =
      app.add_option("--from", from,
                     "the group's current servers, if this host has not cached them")
          ->type_name("SERVERS");
  auto* minority_option = app.add_option("--from-minority", group,
                                         "recover the group with this ID from its remaining "
                                         "servers after a majority is permanently lost")
                              ->type_name("GROUP");
  const auto* longest_option = app.add_option("--longest-timeout", longest,
                                              "the longest timeout plus stop timeout that any "
                                              "client uses, for --from-minority (default: 60s)")
                                   ->type_name("SECONDS")
                                   ->needs(minority_option);
  app.add_flag("--yes", yes, "do not ask for confirmation");
  app.add_flag("--dry-run", dry_run, "show the plan without changing anything");
  app.add_flag("--json", json, "print one line of JSON");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  ReconfigurationOptions options{
      .from = from_option->count() > 0 ? std::optional(from) : std::nullopt,
      .from_minority = minority_option->count() > 0 ? std::optional(group) : std::nullopt};
  if (longest_option->count() > 0 && !read_duration(longest, kLeaseLimits, "--longest-timeout",
                                                    options.longest_timeout.emplace())) {
    return static_cast<int>(ExitStatus::usage);
  }
  return change_servers(std::move(options), yes, dry_run, json);
}

}  // namespace dexlock
