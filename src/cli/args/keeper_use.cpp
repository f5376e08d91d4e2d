#include "cli/args/keeper_use.hpp"

#include <unistd.h>

#include <cstdlib>

#include "cli/text/complain.hpp"
#include "client/backends/ssh/keeper_place.hpp"
#include "os/platform/machine.hpp"

namespace dexlock {

std::optional<KeeperUse> keeper_use(const std::filesystem::path& program, std::string& note) {
  const auto idle = keeper_idle_time();
  if (!idle) {
    note = std::string(kBadKeeperIdle) + "; continuing without the connection keeper";
  }
  if (!idle || idle->count() == 0) {
    return std::nullopt;
  }
  // A keeper would be killed with the lock of an outer `run`, or with this service or container.
  const char* const main_process = std::getenv("SYSTEMD_EXEC_PID");
  const bool may_start = std::getenv("DEXLOCK_TOKEN") == nullptr && ::getpid() != 1 &&
                         (main_process == nullptr || main_process != std::to_string(::getpid()));
  return KeeperUse{.program = may_start ? program.native() : "", .version = DEXLOCK_VERSION};
}

std::optional<KeeperUse> keeper_use() {
  std::string note;
  auto use = keeper_use(own_program(), note);
  if (!note.empty()) {
    complain(note);
  }
  return use;
}

void share_sessions() {
  std::string ignored;
  share_ssh_sessions(keeper_use(own_program(), ignored));
}

void start_nothing_lasting(std::optional<KeeperUse>& keeper) {
  if (keeper) {
    keeper->program.clear();
  }
}

}  // namespace dexlock
