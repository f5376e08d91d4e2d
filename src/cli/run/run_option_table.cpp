#include "cli/run/run_option_table.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <string_view>
#include <type_traits>
#include <vector>

#include "base/text.hpp"
#include "cli/args/parse.hpp"

namespace dexlock {
namespace {

struct RunOptionRow {
  const char* names;  // They are in CLI11's syntax, with the long name last.
  const char* section;
  // Creates the option and says where its value is stored. A bool makes it a flag.
  CLI::Option* (*add)(CLI::App&, const RunOptionRow&, RunArguments&);
  const char* help = "";
  std::string_view value{};  // This names the value in the help. "a|b" allows only a and b.
  int highest = 0;           // If this is set, the value is a number from 0 to `highest`.
  bool shows_default = false;
  bool takes_list = false;  // Several values may follow the option.
  // These three list options, separated by spaces. `excludes` applies both ways. It and `needs` can
  // name only earlier rows.
  std::string_view excludes{};
  std::string_view needs{};
  std::string_view needs_either{};
  bool needs_exclusive_lock = false;

  [[nodiscard]] std::string long_name() const {
    const std::string_view all = names;
    return std::string(all.substr(all.find("--")));
  }
};

template <class Value>
CLI::Option* add_run_option(CLI::App& app, const RunOptionRow& row, Value& value) {
  if constexpr (std::is_same_v<Value, bool>) {
    return app.add_flag(row.names, value, std::string(row.help));
  } else {
    return app.add_option(row.names, value, row.help)->allow_extra_args(row.takes_list);
  }
}

// `Path` leads from RunOptions to the member. The fold applies `.*` to each step in turn.
template <auto... Path>
CLI::Option* into_options(CLI::App& app, const RunOptionRow& row, RunArguments& arguments) {
  return add_run_option(app, row, (arguments.options.*....*Path));
}

template <auto Member>
CLI::Option* into_arguments(CLI::App& app, const RunOptionRow& row, RunArguments& arguments) {
  return add_run_option(app, row, arguments.*Member);
}

CLI::Option* add_run_key_option(CLI::App& app, const RunOptionRow& row,
                                RunArguments& /*arguments*/) {
  return add_key_option(app, row.help);
}

// Other commands have these options too, so SharingOptions defines their help and conflicts.
CLI::Option* add_run_sharing_option(CLI::App& app, const RunOptionRow& row,
                                    RunArguments& arguments) {
  if (app.get_option_no_throw(row.names) == nullptr) {
    arguments.sharing.add_to(app);
  }
  return app.get_option(row.names);
}

// The help shows the sections in the order of their first rows.
constexpr const char* kCommonSection = "common options";
constexpr const char* kStoppingSection = "stopping COMMAND";
constexpr const char* kLocksSection = "multiple locks and shared locks";
constexpr const char* kJobsSection = "jobs and queueing";
constexpr const char* kHooksSection = "hooks";

constexpr auto kRunOptionRows = std::to_array<RunOptionRow>({
    {.names = "--timeout",
     .section = kCommonSection,
     .add = into_arguments<&RunArguments::timeout>,
     .help = "the lock is lost if a majority of the lock servers cannot be reached for this long",
     .value = "SECONDS",
     .shows_default = true},
    {.names = "--stop-timeout",
     .section = kStoppingSection,
     .add = into_arguments<&RunArguments::stop_timeout>,
     .help = "extra time for COMMAND to stop before another client can acquire a lost lock",
     .value = "SECONDS",
     .shows_default = true},
    {.names = "--wait",
     .section = kCommonSection,
     .add = into_arguments<&RunArguments::wait>,
     .help = "wait at most this long for the lock; default: no limit",
     .value = "SECONDS"},
    {.names = "--try",
     .section = kCommonSection,
     .add = into_options<&RunOptions::lease, &LeaseOptions::try_once>,
     .help = "exit instead of waiting if the lock is held",
     .excludes = "--wait"},
    {.names = "--also",
     .section = kLocksSection,
     .add = into_options<&RunOptions::also>,
     .help = "also hold this lock; acquires all locks or none; can be repeated",
     .value = "NAME"},
    {.names = "--any",
     .section = kLocksSection,
     .add = into_options<&RunOptions::any>,
     .help = "acquire the first free lock among NAME and these locks; requires -- before COMMAND",
     .value = "NAME",
     .takes_list = true,
     .excludes = "--also"},
    {.names = "--as",
     .section = kJobsSection,
     .add = add_run_key_option,
     .help = "use the reservation with this key"},
    {.names = "--once",
     .section = kJobsSection,
     .add = into_options<&RunOptions::job, &JobOptions::once>,
     .help = "run the job KEY only once across all hosts; later runs skip COMMAND and exit with "
             "status 0",
     .value = "KEY",
     .excludes = "--also --any"},
    {.names = "--schedule",
     .section = kJobsSection,
     .add = into_arguments<&RunArguments::schedule>,
     .help = "run the job once for the latest due time of this cron expression, such as '7 3 * * "
             "1-5' or 'CRON_TZ=UTC @daily', and let `dex-lock check` report missed runs; the "
             "scheduler must use the same expression, and every host the same command",
     .value = "EXPRESSION",
     .excludes = "--also --any --once",
     .needs_exclusive_lock = true},
    {.names = "--grace",
     .section = kJobsSection,
     .add = into_arguments<&RunArguments::grace>,
     .help = "with --schedule, report the job as late if no run has succeeded or is still working "
             "this long after a due time (use --max-run to stop a run that hangs); default: an "
             "hour, or until the next due time",
     .value = "DURATION",
     .needs = "--schedule"},
    {.names = "--done-exit-code",
     .section = kJobsSection,
     .add = into_options<&RunOptions::done_already>,
     .help = "exit status if the job is already done",
     .highest = 255,
     .shows_default = true,
     .needs_either = "--once --schedule"},
    {.names = "--replace",
     .section = kJobsSection,
     .add = into_options<&RunOptions::job, &JobOptions::replace>,
     .help = "stop the current holder and take over the lock; the holder must use --replace or "
             "--replaceable",
     .excludes = "--try --also --any --once --schedule"},
    {.names = "--latest",
     .section = kJobsSection,
     .add = into_options<&RunOptions::job, &JobOptions::latest>,
     .help = "let the current holder finish, then run only the newest waiter; older waiters exit "
             "with status 120",
     .excludes = "--try --also --any --once --schedule --replace",
     .needs_exclusive_lock = true},
    {.names = "--order",
     .section = kJobsSection,
     .add = into_arguments<&RunArguments::order>,
     .help = "with --latest or --replace, rank this run by N, such as a build number; the highest "
             "N wins (by default, the run that started last wins)",
     .value = "N",
     .needs_either = "--replace --latest"},
    {.names = "--replaceable",
     .section = kJobsSection,
     .add = into_options<&RunOptions::job, &JobOptions::replaceable>,
     .help = "let a run with --replace stop COMMAND; this run then exits with status 120",
     .excludes = "--also --any"},
    {.names = "--waiting-max",
     .section = kJobsSection,
     .add = into_options<&RunOptions::job, &JobOptions::waiting_max>,
     .help = "exit with status 119 if N clients are already waiting",
     .value = "N",
     .highest = 1'000'000,
     .excludes = "--also --any --replace --latest"},
    {.names = "--fifo",
     .section = kJobsSection,
     .add = into_options<&RunOptions::lease, &LeaseOptions::fifo>,
     .help = "serve waiters strictly in order of arrival; costs one extra round trip"},
    {.names = "--signal",
     .section = kStoppingSection,
     .add = into_arguments<&RunArguments::signal>,
     .help = "signal to stop COMMAND with; KILL follows if COMMAND keeps running",
     .value = "SIGNAL",
     .shows_default = true},
    {.names = "--signals-to",
     .section = kStoppingSection,
     .add = into_arguments<&RunArguments::signals_to>,
     .help =
         "send signals to COMMAND and its descendants (all) or only to COMMAND (command); applies "
         "to signals that `run` forwards and to the first signal from --replace or --max-run",
     .value = "all|command",
     .shows_default = true},
    {.names = "--shared", .section = kLocksSection, .add = add_run_sharing_option},
    {.names = "--permits", .section = kLocksSection, .add = add_run_sharing_option},
    {.names = "--of", .section = kLocksSection, .add = add_run_sharing_option},
    {.names = "-E,--conflict-exit-code",
     .section = kCommonSection,
     .add = into_options<&RunOptions::not_acquired>,
     .help = "exit status if the lock is busy, or if --before fails",
     .highest = 255,
     .shows_default = true},
    {.names = "--max-run",
     .section = kCommonSection,
     .add = into_arguments<&RunArguments::max_run>,
     .help = "stop COMMAND after this long and exit with status 123",
     .value = "SECONDS"},
    {.names = "--min-hold",
     .section = kJobsSection,
     .add = into_arguments<&RunArguments::min_hold>,
     .help = "keep the lock for at least this long, even if COMMAND exits sooner; with --schedule, "
             "only after a failure",
     .value = "SECONDS",
     .excludes = "--once --replace --replaceable"},
    {.names = "--before",
     .section = kHooksSection,
     .add = into_options<&RunOptions::hooks, &RunHooks::before>,
     .help = "shell command to run first; if it fails, the lock is not requested",
     .value = "COMMAND"},
    {.names = "--on-acquire",
     .section = kHooksSection,
     .add = into_options<&RunOptions::hooks, &RunHooks::on_acquire>,
     .help = "shell command to run once the lock is acquired; if it fails, COMMAND is not started",
     .value = "COMMAND"},
    {.names = "--fence-previous",
     .section = kHooksSection,
     .add = into_options<&RunOptions::hooks, &RunHooks::fence_previous>,
     .help = "shell command to stop a previous holder that did not release the lock; if it fails, "
             "COMMAND is not started",
     .value = "COMMAND"},
    {.names = "--on-degraded",
     .section = kHooksSection,
     .add = into_options<&RunOptions::hooks, &RunHooks::on_degraded>,
     .help = "shell command to run when renewals begin to fail",
     .value = "COMMAND"},
    {.names = "--on-lost",
     .section = kHooksSection,
     .add = into_options<&RunOptions::hooks, &RunHooks::on_lost>,
     .help = "shell command to run after the lock is lost and COMMAND has stopped",
     .value = "COMMAND"},
    {.names = "--on-wanted",
     .section = kHooksSection,
     .add = into_options<&RunOptions::hooks, &RunHooks::on_wanted>,
     .help = "shell command to run, while COMMAND continues, when another client requests the lock "
             "with `dex-lock ask`",
     .value = "COMMAND",
     .excludes = "--also --any"},
    {.names = "--hook-timeout",
     .section = kHooksSection,
     .add = into_arguments<&RunArguments::hook_timeout>,
     .help = "kill a hook that runs for longer than this",
     .value = "SECONDS",
     .shows_default = true},
    {.names = "--watchdog",
     .section = kStoppingSection,
     .add = into_options<&RunOptions::watchdog>,
     .help = "use this watchdog device, such as /dev/watchdog, to reset the machine if COMMAND "
             "cannot be stopped in time",
     .value = "FILE"},
    {.names = "!--no-cgroup",
     .section = kStoppingSection,
     .add = into_options<&RunOptions::cgroup>,
     .help = "do not run COMMAND in its own cgroup"},
    {.names = "--explain",
     .section = kStoppingSection,
     .add = into_options<&RunOptions::explain>,
     .help = "print the timeline for stopping COMMAND if the lock is lost, then run COMMAND"},
    {.names = "-q,--quiet",
     .section = kCommonSection,
     .add = into_options<&RunOptions::quiet>,
     .help = "print nothing if the lock is busy; an outage is still reported, and exits with "
             "status 124 even with -E"},
    {.names = "-v,--verbose",
     .section = kCommonSection,
     .add = into_options<&RunOptions::verbose>,
     .help = "print progress messages",
     .excludes = "--quiet"},
});

std::vector<std::string> split_row_list(std::string_view list, std::string_view separator = " ") {
  const auto words = split_words(list, separator);
  return {words.begin(), words.end()};
}

void apply_run_option_row(const RunOptionRow& row, CLI::Option& option) {
  option.group(row.section);
  if (!row.value.empty()) {
    option.type_name(std::string(row.value));
  }
  if (row.value.contains('|')) {
    option.check(CLI::IsMember(split_row_list(row.value, "|")));
  }
  if (row.highest > 0) {
    option.check(CLI::Range(0, row.highest));
  }
  if (row.shows_default) {
    option.capture_default_str();
  }
  for (const std::string& other : split_row_list(row.excludes)) {
    option.excludes(other);
  }
  for (const std::string& other : split_row_list(row.needs)) {
    option.needs(other);
  }
}

// A flag such as --replace=false counts as absent.
bool is_run_option_set(const CLI::App& app, const std::string& name) {
  const CLI::Option* option = app.get_option(name);
  return option->count() > 0 && (option->get_items_expected_max() > 0 || option->as<bool>());
}

}  // namespace

void add_run_options(CLI::App& app, RunArguments& arguments) {
  app.get_help_ptr()->group(kCommonSection);
  for (const RunOptionRow& row : kRunOptionRows) {
    apply_run_option_row(row, *row.add(app, row, arguments));
  }
}

// If several rows lack an option, the last one is reported.
std::optional<std::string> missing_run_option(const CLI::App& app) {
  const auto is_given = [&](const std::string& name) { return is_run_option_set(app, name); };
  std::optional<std::string> message;
  for (const RunOptionRow& row : kRunOptionRows) {
    const auto others = split_row_list(row.needs_either);
    if (!others.empty() && is_given(row.long_name()) && std::ranges::none_of(others, is_given)) {
      message = "run: " + row.long_name() + " requires " + CLI::detail::join(others, " or ") +
                "; see dex-lock run --help";
    }
  }
  return message;
}

std::optional<std::string> run_sharing_conflict(const CLI::App& app, const Sharing& sharing) {
  for (const RunOptionRow& row : kRunOptionRows) {
    if (row.needs_exclusive_lock && sharing.mode != Sharing::Mode::exclusive &&
        is_run_option_set(app, row.long_name())) {
      return "run: " + row.long_name() + " needs an exclusive lock; remove --shared or --of";
    }
  }
  return std::nullopt;
}

}  // namespace dexlock
