#include "cli/retire_command.hpp"

#include <CLI/CLI.hpp>
#include <vector>

#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/retire.hpp"

namespace dexlock {

int retire_command(std::span<const std::string> words) {
  CLI::App app(
      "Marks former lock servers as retired, so that a client with an outdated lock_servers cannot "
      "form a second group on them. Use it if you have wiped a former server, or if that server "
      "was down during `dex-lock reconfigure`. Run it on a host that has the current lock_servers.",
      "dex-lock retire");
  app.group("Manage locks and servers");
  app.footer(R"(examples:
  # lock3 was replaced with dex-lock reconfigure and later reinstalled
  dex-lock retire locks@lock3
)");
  std::vector<std::string> servers;
  app.add_option("SERVER", servers, "a former server, written as in lock_servers")
      ->required()
      ->type_name("");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  int status = 0;
  for (const std::string& server : servers) {
    const auto retired = retire_server(server);
    const int one =
        !retired ? failed_by(retired.error())
                 : print(server + (retired->redirects
                                       ? ": retired; it redirects clients to the current group\n"
                                       : ": retired; it refuses to form a new group\n"));
    status = status == 0 ? one : status;
  }
  return status;
}

}  // namespace dexlock
