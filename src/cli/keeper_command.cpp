#include "cli/keeper_command.hpp"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <chrono>

#include "cli/args/keeper_use.hpp"
#include "cli/args/parse.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/command_support.hpp"
#include "client/backends/ssh/keeper/keeper.hpp"
#include "client/backends/ssh/keeper_place.hpp"

namespace dexlock {

int keeper_command(std::span<const std::string> words) {
  CLI::App app(
      "Keeps one SSH session to each lock server open, which all your jobs on this host share. "
      "They start the keeper automatically. It exits after it has been idle for "
      "DEXLOCK_KEEPER_IDLE seconds (default: 60). It does not keep TLS connections open.",
      "dex-lock keeper");
  app.group("Hold a lock in a script");
  app.footer(R"(examples:
  # start the keeper manually and let it exit after an idle hour
  DEXLOCK_KEEPER_IDLE=3600 dex-lock keeper
)");
  std::string listening;
  app.add_option("--listening", listening, "the path of the socket that is the standard input")
      ->group("");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (!listening.empty()) {  // Each caller says how long it wants the keeper to stay.
    serve_as_keeper(UniqueFd(STDIN_FILENO), listening, std::chrono::seconds(1));
    return 0;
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
  UniqueFd listener;
  const auto socket = listen_as_keeper(*directory, DEXLOCK_VERSION, listener);
  if (!socket) {
    return failed_by(socket.error());
  }
  serve_as_keeper(std::move(listener), *socket, *idle);
  return 0;
}

}  // namespace dexlock
