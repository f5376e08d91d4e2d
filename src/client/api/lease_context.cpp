#include "client/api/lease_context.hpp"

#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <string>
#include <utility>

#include "client/host/who_text.hpp"
#include "lock/fields.hpp"
#include "system/mutex.hpp"
#include "system/of_this_process.hpp"

namespace dexlock {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kReadAgain{1};

struct LatestContext {
  Mutex mutex;
  std::string surroundings GUARDED_BY(mutex);
  Clock::time_point read_at GUARDED_BY(mutex);
  std::shared_ptr<const LeaseContext> context GUARDED_BY(mutex);
};

// What leads to the files. A program may change it between two locks.
std::string surroundings() {
  constexpr std::size_t kUsualBytes = 256;
  std::string all;
  all.reserve(kUsualBytes);
  append(all, ::geteuid());
  for (const char* name : {"DEXLOCK_CONF", "DEXLOCK_SERVERS", "DEXLOCK_LOCAL", "DEXLOCK_STATE",
                           "HOME", "XDG_CONFIG_HOME"}) {
    const char* value = std::getenv(name);
    append(all, value != nullptr ? "\n=" : "\n", value != nullptr ? value : "");
  }
  return all;
}

}  // namespace

Result<std::shared_ptr<const LeaseContext>> lease_context() {
  auto& latest = of_this_process<LatestContext>();
  std::string present = surroundings();
  const auto now = Clock::now();
  {
    const MutexLock lock(latest.mutex);
    if (latest.context && latest.surroundings == present && now - latest.read_at < kReadAgain) {
      return latest.context;
    }
  }
  auto client = ClientContext::load();
  if (!client) {
    return std::unexpected(client.error());
  }
  auto context = std::make_shared<LeaseContext>(std::move(*client),
                                                who_text(who_here(::getpid(), "")), nullptr);
  const MutexLock lock(latest.mutex);
  context->first_uses = latest.surroundings == present
                            ? latest.context->first_uses
                            : std::make_shared<std::atomic<std::size_t>>();
  latest.surroundings = std::move(present);
  latest.read_at = now;
  latest.context = context;
  return context;
}

}  // namespace dexlock
