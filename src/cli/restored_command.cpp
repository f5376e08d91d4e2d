#include "cli/restored_command.hpp"

#include <CLI/CLI.hpp>
#include <cstdint>
#include <string>

#include "base/fields.hpp"
#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/confirmation.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/admin_support.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/restored.hpp"

namespace dexlock {
namespace {

struct RestoreTexts {
  std::string warning;    // This is printed before the confirmation.
  std::string next_wait;  // This continues the report of success.
};

RestoreTexts restore_texts(Restore method) {
  switch (method) {
    case Restore::waits_out_leases:
      return {"this ends every lease and blocks all locks for max_timeout",
              "; the next acquire waits out max_timeout"};
    case Restore::waits_out_known_leases:
      return {"stop all jobs first; this blocks all locks for the longest timeout in use",
              "; the next acquire waits out the longest timeout in use"};
    case Restore::raises_epoch:
    case Restore::unsupported:
      break;
  }
  return {"this only raises the tokens, so stop all jobs first", ""};
}

}  // namespace

int restored_command(std::span<const std::string> words) {
  CLI::App app(
      "Declares that the PostgreSQL database, etcd cluster or S3 bucket has been restored from a "
      "backup, which may lack locks that are still held and tokens that were granted. All tokens "
      "then "
      "continue in a higher range. Run it before the clients can connect. On PostgreSQL, clients "
      "also wait out max_timeout before they acquire any lock. If the table is missing, run it on "
      "a host that has used the locks, so that the group keeps its ID. An ordinary restore of a "
      "dump is detected without this command. On etcd and S3, stop all "
      "jobs first, and follow docs/etcd.md or docs/s3.md. Other lock servers must never be "
      "restored. On those, --above only raises the tokens of a group that you have recreated.",
      "dex-lock restored");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # the database was restored from a disk snapshot
  dex-lock restored
  # there was a failover after the backup, and tokens have reached 268435999
  dex-lock restored --above 268435999
)");
  std::string above_text = "0";
  app.add_option("--above", above_text, "the highest token that may have been granted")
      ->type_name("TOKEN");
  bool yes = false;
  app.add_flag("--yes", yes, "do not ask for confirmation");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  const auto above = parse_number(above_text, INT64_MAX);
  if (!above) {
    return failed_by({Errc::bad_argument, "--above must be a token, such as 268435999"});
  }
  const auto method = configured_restore_method();
  if (!method) {
    return failed_by(method.error());
  }
  const RestoreTexts texts = restore_texts(*method);
  if (!yes) {
    complain(texts.warning);
    if (!is_confirmed("nothing was changed")) {
      return static_cast<int>(ExitStatus::usage);
    }
  }
  const auto done = declare_restored(*above);
  return done ? print("tokens continue in a higher range" + texts.next_wait + '\n')
              : failed_by(done.error());
}

}  // namespace dexlock
