#include "cli/args/keeper_use.hpp"

#include <algorithm>
#include <cstdlib>

#include "cli/text/complain.hpp"
#include "client/backends/ssh/shared_login.hpp"
#include "os/duration_text.hpp"
#include "os/platform/abilities.hpp"
#include "os/platform/machine.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kUsualIdle{60};
constexpr std::chrono::seconds kLongestIdle{24 * 3600};

}  // namespace

std::optional<std::chrono::seconds> keeper_idle_time() {
  const char* set = std::getenv("DEXLOCK_KEEPER_IDLE");
  if (set == nullptr) {
    return kUsualIdle;
  }
  const auto idle = parse_duration(set, {.max = kLongestIdle}, "");
  const auto whole = std::chrono::floor<std::chrono::seconds>(idle.value_or(kLongestIdle));
  return idle == whole ? std::optional(whole) : std::nullopt;
}

std::optional<KeeperUse> keeper_use(const std::filesystem::path& program, std::string& note) {
  if (std::getenv("DEXLOCK_TOKEN") != nullptr || !abilities().passes_processes) {
    return std::nullopt;
  }
  const auto idle = keeper_idle_time();
  if (!idle) {
    note = std::string(kBadKeeperIdle) + "; continuing without the connection keeper";
  }
  if (!idle || idle->count() == 0 || program.empty()) {
    return std::nullopt;
  }
  return KeeperUse{.program = program.native(), .version = DEXLOCK_VERSION};
}

std::optional<KeeperUse> keeper_use() {
  std::string note;
  auto use = keeper_use(own_program(), note);
  if (!note.empty()) {
    complain(note);
  }
  return use;
}

void use_shared_logins() {
  enable_shared_logins(keeper_idle_time().value_or(std::chrono::seconds::zero()));
}

void start_nothing_lasting(std::optional<KeeperUse>& keeper) {
  enable_shared_logins(std::min(SharedLogin::idle_time(), kBriefLoginIdle));
  if (keeper) {
    keeper->program.clear();
  }
}

}  // namespace dexlock
