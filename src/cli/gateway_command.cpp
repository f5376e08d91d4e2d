#include "cli/gateway_command.hpp"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <csignal>
#include <cstdio>

#include "cli/args/keeper_use.hpp"
#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_of.hpp"
#include "client/api/gateway.hpp"

namespace dexlock {

int gateway_command(std::span<const std::string> words) {
  CLI::App app(
      "Answers one request of the shell client, which runs this command over SSH and writes the "
      "request to its standard input.",
      "dex-lock gateway");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (::isatty(STDIN_FILENO) != 0) {
    return usage_error(
        "this command only answers the shell client, and cannot be used on a terminal");
  }
  constexpr std::size_t kRequestBytesMax = 64 * 1024;
  std::string request(kRequestBytesMax + 1, '\0');
  request.resize(std::fread(request.data(), 1, request.size(), stdin));
  if (request.size() > kRequestBytesMax) {
    return failed_by(
        {Errc::bad_config,
         "the request is longer than 64 KiB; shorten the client's lock_servers and remote_path"});
  }
  static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
  Remarks remarks;
  const auto result = answer_shell_client(
      request, keeper_use(), [](const std::string& reply) { return print(reply) == 0; }, remarks);
  for (const std::string& note : remarks.notes) {
    static_cast<void>(print("dex-lock-reason " + shown_text(note) + '\n'));
  }
  complain_of(remarks, false);
  const int status = ended(result);
  if (status != 0) {  // ssh does not exit while a process of a login script keeps its output open.
    static_cast<void>(print("\ndex-lock-status " + std::to_string(status) + '\n'));
  }
  return status;
}

}  // namespace dexlock
