#include "cli/database_command.hpp"

#include <CLI/CLI.hpp>
#include <chrono>

#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/confirmation.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/admin_support.hpp"
#include "dexlock/database.hpp"
#include "dexlock/exit_status.hpp"

namespace dexlock {
namespace {

bool confirms_settings(const DatabaseSettings& settings) {
  const bool declares = settings.lossless_failover.value_or(false);
  if (declares) {
    complain("if a failover does lose writes, a lock can then have two holders");
  }
  if (settings.failover_wait) {
    complain(
        "lowering the wait takes about 15 s; "
        "setting the current value confirms that disconnected or hidden standbys have it");
  }
  return (!declares && !settings.failover_wait) || is_confirmed("nothing was changed");
}

std::string database_settings_text(const DatabaseSettings& settings) {
  std::string text;
  if (settings.lossless_failover) {
    text =
        *settings.lossless_failover
            ? "a failover no longer blocks any lock; run dex-lock doctor to check the standbys\n"
            : "after a failover, running jobs continue, and other locks are blocked for a while\n";
  }
  if (settings.failover_wait) {
    text += "the wait after a failover is now " + duration_text(*settings.failover_wait) +
            "; a client with a higher max_timeout raises it again\n";
  }
  return text;
}

int run_table_upgrade(bool yes) {
  if (const auto supported = check_database_support(); !supported) {
    return failed_by(supported.error());
  }
  if (!yes) {
    complain(
        "every client must have version 0.9.0 first, because older ones lose their locks and are "
        "refused | the upgrade takes about 15 s, and cannot be undone");
    if (!is_confirmed("nothing was changed")) {
      return static_cast<int>(ExitStatus::usage);
    }
  }
  const auto done = upgrade_database();
  if (!done) {
    return failed_by(done.error());
  }
  if (done->has_hidden_standbys) {
    complain(
        "this user cannot see whether the standbys have the upgrade, so a failover may undo it; to "
        "check them, grant it the role pg_read_all_stats, then run the command again");
  }
  if (done->is_unused) {
    complain(
        "no client has used this table yet; check that your clients use the same URL and "
        "lock_schema");
  }
  if (!done->has_changed && done->moved_to.empty()) {
    return print("the table was upgraded already\n");
  }
  return print("the table is upgraded" +
               (done->moved_to.empty() ? "" : ", and has moved to " + done->moved_to) +
               "; every client needs version 0.9.0 or later\n");
}

}  // namespace

int database_command(std::span<const std::string> words) {
  CLI::App app(
      "Upgrades the table of a PostgreSQL database, or sets how its locks behave after a failover. "
      "By default, running jobs continue, and other locks are blocked until every lease that the "
      "failover may have lost has ended. The settings are stored in the table, and dex-lock doctor "
      "shows them.",
      "dex-lock database");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # only a synchronous standby is ever promoted
  dex-lock database --lossless-failover yes
  # all clients now have max_timeout=1m in their URL
  dex-lock database --failover-wait 1m
  # the table is from an earlier version, and all clients now have 0.9.0
  dex-lock database --upgrade
)");
  std::string lossless;
  app.add_option("--lossless-failover", lossless,
                 "yes declares that a failover loses no writes, so it blocks no lock; a "
                 "forced promotion or a point-in-time recovery then needs dex-lock restored")
      ->type_name("yes|no");
  std::string wait;
  app.add_option("--failover-wait", wait,
                 "the longest time for which locks are blocked after writes may have been lost")
      ->type_name("DURATION");
  bool upgrade = false;
  app.add_flag("--upgrade", upgrade,
               "move a table from the schema public to locks, lift its limit on lock names, and "
               "allow a shorter wait after a failover; locks may be held, but every client must "
               "have version 0.9.0 first")
      ->excludes("--lossless-failover", "--failover-wait");
  bool yes = false;
  app.add_flag("--yes", yes, "do not ask for confirmation");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (upgrade) {
    return run_table_upgrade(yes);
  }
  DatabaseSettings settings;
  if (lossless == "yes" || lossless == "no") {
    settings.lossless_failover = lossless == "yes";
  } else if (app.count("--lossless-failover") > 0) {
    return failed_by({Errc::bad_argument, "--lossless-failover must be yes or no"});
  }
  if (app.count("--failover-wait") > 0 &&
      !read_duration(wait, {.min = std::chrono::seconds(1)}, "--failover-wait",
                     settings.failover_wait.emplace())) {
    return static_cast<int>(ExitStatus::usage);
  }
  if (!settings.lossless_failover && !settings.failover_wait) {
    return failed_by(
        {Errc::bad_argument,
         "pass --lossless-failover, --failover-wait or --upgrade; dex-lock doctor shows the "
         "current settings"});
  }
  if (const auto supported = check_database_support(); !supported) {
    return failed_by(supported.error());
  }
  if (!yes && !confirms_settings(settings)) {
    return static_cast<int>(ExitStatus::usage);
  }
  const auto done = change_database(settings);
  return done ? print(database_settings_text(settings)) : failed_by(done.error());
}

}  // namespace dexlock
