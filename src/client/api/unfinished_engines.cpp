#include "client/api/unfinished_engines.hpp"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <cstdlib>
#include <map>
#include <ranges>
#include <set>
#include <vector>

#include "client/api/shared_engine.hpp"
#include "client/host/warn.hpp"
#include "os/longest_wait.hpp"
#include "os/mutex.hpp"
#include "os/of_this_process.hpp"

namespace dexlock {
namespace {

using ReleaseState = PendingReleases::State;

// A program that returns from main() waits this long for pending releases, and then for the thread.
constexpr std::chrono::seconds kReleasesAtExitLimit{5};
constexpr std::chrono::seconds kThreadAtExitLimit{1};

struct UnfinishedEngines {
  Mutex mutex;
  std::condition_variable changed;
  std::map<std::shared_ptr<EngineHandle>, ReleaseState> states GUARDED_BY(mutex);
  std::set<EngineHandle*> with_waiters GUARDED_BY(mutex);

  [[nodiscard]] ReleaseState most_urgent() const REQUIRES(mutex) {
    return states.empty() ? ReleaseState::none : std::ranges::max(states | std::views::values);
  }

  [[nodiscard]] std::vector<std::shared_ptr<EngineHandle>> all() {
    const MutexLock lock(mutex);
    const auto engines = states | std::views::keys;
    return {engines.begin(), engines.end()};
  }

  void post_to_those_with_waiters(const Runtime::Task& task) {
    const MutexLock lock(mutex);
    for (EngineHandle* handle : with_waiters) {
      handle->engine().runtime().post(task);
    }
  }
};

// A waiter gets as long as its engine allows for slow servers, unless its loop is stalled.
void wait_for_releases_at_exit() {
  const auto has_responded = std::make_shared<std::atomic<bool>>(false);
  do {
    of_this_process<UnfinishedEngines>().post_to_those_with_waiters(
        [has_responded] { *has_responded = true; });
  } while (wait_for_pending_releases(kReleasesAtExitLimit) == ReleaseState::awaited &&
           has_responded->exchange(false));
}

// The program has no object left whose destructor would stop the background thread, and that thread
// must not be running when libraries such as OpenSSL clean up.
void finish_releases_at_exit() {
  if (std::ranges::any_of(of_this_process<UnfinishedEngines>().all(), &EngineHandle::in_callback)) {
    return;
  }
  wait_for_releases_at_exit();
  drop_pending_releases();
  static_cast<void>(SharedEngine::wait_for_none(kThreadAtExitLimit));
}

}  // namespace

void note_pending_releases(const std::shared_ptr<EngineHandle>& engine, ReleaseState state) {
  [[maybe_unused]] static const int kRegistered = std::atexit(finish_releases_at_exit);
  auto& engines = of_this_process<UnfinishedEngines>();
  const MutexLock lock(engines.mutex);
  if (state == ReleaseState::none) {
    engines.states.erase(engine);
  } else {
    engines.states[engine] = state;
  }
  if (engine->engine().pending_releases().has_waiters()) {
    engines.with_waiters.insert(engine.get());
  } else {
    engines.with_waiters.erase(engine.get());
  }
  engines.changed.notify_all();
}

ReleaseState wait_for_pending_releases(std::chrono::milliseconds limit) {
  auto& engines = of_this_process<UnfinishedEngines>();
  MutexLock lock(engines.mutex);
  const auto end = std::chrono::steady_clock::now() + countable(limit);
  while (engines.most_urgent() == ReleaseState::awaited &&
         engines.changed.wait_until(lock, end) == std::cv_status::no_timeout) {
  }
  return engines.most_urgent();
}

bool drop_pending_releases() {
  auto& engines = of_this_process<UnfinishedEngines>();
  bool has_waiters = false;
  {
    // Without a reference of its own, this thread never has to wait for a stalled event loop.
    const MutexLock lock(engines.mutex);
    has_waiters = !engines.with_waiters.empty();
    for (const auto& handle : engines.states | std::views::keys) {
      Engine& engine = handle->engine();
      engine.runtime().post([&engine] { engine.pending_releases().clear(); });
    }
  }
  if (has_waiters) {
    warn_once(kStillQueuedWarning);
  }
  return has_waiters;
}

}  // namespace dexlock
