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
    complain(
        "if a failover does lose writes, a lock can then have two holders; clients of version "
        "0.3.0 will be refused");
  }
  if (settings.failover_wait) {
    complain(
        "lowering the wait takes about 15 s, during which clients of version 0.3.0 are refused; "
        "setting the current value confirms that disconnected or hidden standbys have it");
  }
  return (!declares && !settings.failover_wait) || is_confirmed("nothing was changed");
}

std::string database_settings_text(const DatabaseSettings& settings) {
  std::string text;
  if (settings.lossless_failover) {
    text = *settings.lossless_failover ? "holders now keep their locks in a failover; run dex-lock "
                                         "doctor to check the standbys\n"
                                       : "a failover now stops all holders\n";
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
        "the upgrade takes about 15 s and cannot be undone; clients before 0.8.0 will be refused");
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
  return print(done->has_changed ? "the table is upgraded, and now takes any number of lock names\n"
                                 : "the table was upgraded already\n");
}

}  // namespace

int database_command(std::span<const std::string> words) {
  CLI::App app(
      "Upgrades the table of a PostgreSQL database, or sets how its locks behave after a failover. "
      "By default, all holders stop, and all locks are blocked for the highest max_timeout of any "
      "client. The settings are stored in the table, and dex-lock doctor shows them.",
      "dex-lock database");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # only a synchronous standby is ever promoted
  dex-lock database --lossless-failover yes
  # all clients now have max_timeout=1m in their URL
  dex-lock database --failover-wait 1m
  # the application takes a lock for each user
  dex-lock database --upgrade
)");
  std::string lossless;
  app.add_option("--lossless-failover", lossless,
                 "yes declares that a failover loses no writes, so holders keep their locks; a "
                 "forced promotion or a point-in-time recovery then needs dex-lock restored")
      ->type_name("yes|no");
  std::string wait;
  app.add_option("--failover-wait", wait,
                 "how long locks are blocked after writes may have been lost")
      ->type_name("DURATION");
  bool upgrade = false;
  app.add_flag("--upgrade", upgrade,
               "lift the limit of about 78,000 lock names; no lock may be held, and clients before "
               "0.8.0 are refused afterward")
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
