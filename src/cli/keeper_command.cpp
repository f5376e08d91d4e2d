#include "cli/keeper_command.hpp"

#include <CLI/CLI.hpp>
#include <chrono>

#include "cli/args/keeper_use.hpp"
#include "cli/args/parse.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/command_support.hpp"
#include "client/backends/ssh/keeper/keeper.hpp"
#include "dexlock/one_shot.hpp"
#include "os/platform/abilities.hpp"

namespace dexlock {
namespace {

constexpr int kFirstFd = 3;

}  // namespace

int keeper_command(std::span<const std::string> words) {
  CLI::App app(
      "Keeps SSH connections open so that your next get-lock, release-lock or show-lock can reuse "
      "them. Those commands start the keeper automatically. It exits after it has been idle for "
      "DEXLOCK_KEEPER_IDLE seconds (default: 60). It does not keep TLS connections open.",
      "dex-lock keeper");
  app.group("Hold a lock in a script");
  app.footer(R"(examples:
  # start the keeper manually and let it exit after an idle hour
  DEXLOCK_KEEPER_IDLE=3600 dex-lock keeper
)");
  bool started = false;
  app.add_flag("--started", started, "started by a command that is connected on file descriptor 3")
      ->group("");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (!abilities().passes_processes) {
    return usage_error(
        "the keeper runs only on Linux; to reuse SSH connections here, set ControlMaster and "
        "ControlPersist in your SSH configuration");
  }
  const auto idle = keeper_idle_time();
  if (!idle || idle->count() == 0) {
    return usage_error(idle ? "the keeper is disabled because DEXLOCK_KEEPER_IDLE is 0"
                            : std::string(kBadKeeperIdle));
  }
  const auto directory = own_state_directory();
  if (!directory) {
    return failed_by(directory.error());
  }
  return ended(serve_as_keeper({.directory = *directory,
                                .version = DEXLOCK_VERSION,
                                .idle = *idle,
                                .first = UniqueFd(started ? kFirstFd : -1)}));
}

}  // namespace dexlock
