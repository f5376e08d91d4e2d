#include "cli/acceptor_command.hpp"

#include <unistd.h>

#include "cli/text/complain.hpp"
#include "client/backends/ssh/shell/acceptor_start.hpp"
#include "dexlock/exit_status.hpp"
#include "server/stream_server.hpp"

namespace dexlock {

int acceptor_command(const std::string& directory) {
  if (const auto located = locate_acceptor_store(directory); !located) {
    complain(located.error().text);
    return static_cast<int>(ExitStatus::failed);
  }
  return serve_streams(directory, STDIN_FILENO, STDOUT_FILENO);
}

}  // namespace dexlock
