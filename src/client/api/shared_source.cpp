#include "client/api/shared_source.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <stdexcept>

#include "base/byte_set.hpp"
#include "base/fields.hpp"
#include "base/try.hpp"
#include "client/api/async_calls.hpp"
#include "client/api/client_state.hpp"
#include "client/api/scheduled_jobs.hpp"
#include "client/api/shared_engine.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/host/who_text.hpp"
#include "client/ops/lock_request.hpp"
#include "client/ops/stored_value.hpp"
#include "os/mutex.hpp"
#include "os/of_this_process.hpp"
#include "os/platform/processes.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kReadAgain{1};

struct LatestContext {
  Mutex mutex;
  std::string surroundings GUARDED_BY(mutex);
  Clock::time_point read_at GUARDED_BY(mutex);
  std::shared_ptr<const LeaseContext> context GUARDED_BY(mutex);
  std::string command GUARDED_BY(mutex);
  bool takes_turns GUARDED_BY(mutex) = true;
};

// Returns the settings that select the locks. A program may change them between two locks.
std::string surroundings() {
  constexpr std::size_t kUsualBytes = 256;
  std::string all;
  all.reserve(kUsualBytes);
  append(all, ::geteuid());
  constexpr std::array<std::string_view, 10> kNames{
      "DEXLOCK_CONF=",    "DEXLOCK_GROUP=",
      "DEXLOCK_SERVERS=", "DEXLOCK_LOCAL=",
      "DEXLOCK_STATE=",   "HOME=",
      "XDG_CONFIG_HOME=", "DEXLOCK_SERVICE_ACCOUNT_DIR=",
      "KUBECONFIG=",      "PG"};
  static constexpr ByteSet kInitials("DHKPX");
  // One pass is much cheaper than a getenv() for each name.
  for (char** next = own_environment(); next != nullptr && *next != nullptr; ++next) {
    if (kInitials.has(**next)) {
      const std::string_view setting = *next;
      if (std::ranges::any_of(kNames, [&](auto name) {
            return setting[0] == name[0] && setting.starts_with(name);
          })) {
        append(all, '\0', setting);
      }
    }
  }
  return all;
}

// Returns what the default client's leases begin with: the configuration, this user's paths, and
// the holder's name. It is cached for a second, so that a program which takes locks all the time
// need not ask the disk each time. It fails like ClientContext::load().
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
  TRY_ASSIGN(auto client, ClientContext::load());
  auto context =
      std::make_shared<LeaseContext>(std::move(client), who_text(who_here(::getpid(), "")));
  const MutexLock lock(latest.mutex);
  context->command = latest.command;
  context->takes_turns = latest.takes_turns;
  latest.surroundings = std::move(present);
  latest.read_at = now;
  latest.context = context;
  return context;
}

// What the texts of a lock have room for.
constexpr milliseconds kLongest{kSmallNumberMax};

}  // namespace

void ignore_turns_on_plain_servers() {
  auto& latest = of_this_process<LatestContext>();
  const MutexLock lock(latest.mutex);
  if (std::exchange(latest.takes_turns, false)) {
    latest.read_at -= kReadAgain;
  }
}

void set_process_command(std::string command) {
  auto& latest = of_this_process<LatestContext>();
  const MutexLock lock(latest.mutex);
  latest.command = std::move(command);
}

Result<void> check_lease_options(const LeaseOptions& options) {
  if (options.timeout < kShortestLease || options.timeout > kLongest) {
    return fail(Errc::bad_argument, "the timeout must be between 100 ms and 2^31 - 1 ms");
  }
  if (options.stop_timeout < milliseconds(0) || options.stop_timeout > kLongest) {
    return fail(Errc::bad_argument, "the stop timeout must be between 0 and 2^31 - 1 ms");
  }
  const Sharing& sharing = options.sharing;
  if (sharing.mode == Sharing::Mode::permits &&
      (sharing.permits == 0 || sharing.permits > sharing.of || sharing.of > kSmallNumberMax)) {
    return fail(Errc::bad_argument,
                "the number of permits must be between 1 and the semaphore's total");
  }
  if (options.fences && options.sharing.mode != Sharing::Mode::exclusive) {
    return fail(Errc::bad_argument,
                "the option fences (--fence-previous) requires an exclusive lock");
  }
  return check_optional_key(options.reservation_key);
}

Result<LeaseSource> shared_source(const Client& client, EngineUse use) {
  TRY_ASSIGN(auto context, ClientState::settings_of(client));
  if (!context) {
    TRY_ASSIGN(context, lease_context());
  }
  try {
    return LeaseSource{SharedEngine::for_use(use, context->client, true, context), context};
  } catch (const std::runtime_error& error) {  // no thread or descriptor to be had
    return fail(Errc::io, std::string("cannot request the lock: ") + error.what());
  }
}

}  // namespace dexlock
