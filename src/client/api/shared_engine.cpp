#include "client/api/shared_engine.hpp"

#include <array>
#include <atomic>
#include <condition_variable>
#include <cstdlib>
#include <future>
#include <string>
#include <utility>
#include <vector>

#include "client/api/unfinished_engines.hpp"
#include "client/host/warn.hpp"
#include "client/ops/membership_change.hpp"
#include "client/runtime/system_runtime.hpp"
#include "os/longest_wait.hpp"
#include "os/mutex.hpp"
#include "os/of_this_process.hpp"
#include "os/platform/quiet_thread.hpp"

namespace dexlock {
namespace {

// The loops of this process that have not ended with all they had.
class RunningLoops {
 public:
  void begin() {
    const MutexLock lock(mutex_);
    ++running_;
  }
  void end() {
    const MutexLock lock(mutex_);
    --running_;
    changed_.notify_all();
  }
  bool wait_for_none(std::chrono::milliseconds limit) {
    MutexLock lock(mutex_);
    return changed_.wait_for(lock, countable(limit),
                             [this]() REQUIRES(mutex_) { return running_ == 0; });
  }

 private:
  Mutex mutex_;
  std::condition_variable changed_;
  std::size_t running_ GUARDED_BY(mutex_) = 0;
};

struct SharedEngines {
  Mutex mutex;
  std::vector<std::weak_ptr<SharedEngine>> all GUARDED_BY(mutex);
};

}  // namespace

// An engine keeps its connections if one of these variables changes. Starting another engine
// instead would move the locks of programs that are already deployed.
class DestinationVariables {
 public:
  explicit DestinationVariables(const Config& config) {
    for (const std::string& name : store_variables(config).destination) {
      at_start_.emplace_back(name, value_of(name));
    }
  }

  void warn_of_changes() const {
    for (const auto& [name, value] : at_start_) {
      if (value != value_of(name)) {
        warn_once(
            "warning: " + name +
            " has changed, but this program's open connections still use its earlier value | "
            "a program that starts with the new value may hold the same locks at the same time | "
            "set the variable before the first call to dex-lock, or create a Client with a "
            "complete address for each group of servers");
      }
    }
  }

 private:
  static const char* value_of(const std::string& name) {
    const char* const value = std::getenv(name.c_str());
    return value == nullptr ? "" : value;
  }

  std::vector<std::pair<std::string, std::string>> at_start_;
};

struct SharedEngine::Core {
  Core(const ClientContext& context, EngineUse use)
      : variables(context.config), engine(runtime, context, options_for(use)) {
    runtime.start_file_thread();
  }

  EngineOptions options_for(EngineUse use) {
    if (use == EngineUse::inspection) {
      return {.forms_group = false, .retires_servers = false};
    }
    if (use == EngineUse::reading) {
      return {.forms_group = false, .complete_change = start_change_completion};
    }
    return {.complete_change = start_change_completion,
            .on_warning = warn_once,
            .on_pending_releases = [this](PendingReleases::State state) { keep_running(state); },
            .serves_application = serves_application,
            .on_wait_warning =
                [](const std::string& text) {
                  if (serves_application()) {
                    deliver_warning(text);
                  }
                }};
  }

  void keep_running(PendingReleases::State state) const {
    if (const auto shared = handle.lock()) {
      note_pending_releases(shared, state);
    }
  }

  const DestinationVariables variables;
  std::weak_ptr<SharedEngine> handle;
  std::atomic<std::size_t> users = 0;
  SystemRuntime runtime;
  LoopLending& lending = runtime.start_lending([this] { return users == 1; });
  Engine engine;
};

bool SharedEngine::wait_for_none(std::chrono::milliseconds limit) {
  return of_this_process<RunningLoops>().wait_for_none(limit);
}

std::shared_ptr<SharedEngine> SharedEngine::of(const ClientContext& context, bool starts,
                                               const std::shared_ptr<const void>& owner) {
  auto shared = find_or_start(context, starts, owner);
  if (!shared) {
    return nullptr;
  }
  SharedEngine* const engine = shared.get();
  engine->mark_used();
  engine->core_->variables.warn_of_changes();
  ++engine->core_->users;
  return {engine, [shared = std::move(shared)](SharedEngine* used) mutable {
            --used->core_->users;
            shared.reset();
          }};
}

std::shared_ptr<SharedEngine> SharedEngine::for_use(EngineUse use, const ClientContext& context,
                                                    bool starts,
                                                    const std::shared_ptr<const void>& owner) {
  const auto usual = use == EngineUse::any ? nullptr : find_or_start(context, starts, owner);
  if (usual) {
    std::shared_ptr<SharedEngine> failed;  // The last reference must be dropped without the mutex.
    const MutexLock lock(of_this_process<SharedEngines>().mutex);
    if (!usual->is_used_) {
      std::shared_ptr<SharedEngine>& reader = usual->readers_[use];
      if (!reader || reader->engine().has_failed()) {
        failed = std::move(reader);
        reader.reset(new SharedEngine(context, use));
      }
      // Concurrent reads find this reader only as long as the usual engine exists.
      return {
          std::make_shared<std::array<std::shared_ptr<SharedEngine>, 2>>(std::array{usual, reader}),
          reader.get()};
    }
  }
  return of(context, starts, owner);
}

void SharedEngine::mark_used() {
  if (!is_used_.exchange(true)) {
    decltype(readers_) readers;  // The last references must be dropped without the mutex.
    const MutexLock lock(of_this_process<SharedEngines>().mutex);
    readers.swap(readers_);
  }
}

std::shared_ptr<void> SharedEngine::keep_running(const ClientContext& context, bool opens) {
  auto shared = find_or_start(context, true);
  // Otherwise the first request opens the connections, and its timeout sets their limits.
  if (opens) {
    shared->mark_used();
    shared->engine().runtime().post([&engine = shared->engine()] { engine.open(); });
  }
  return shared;
}

std::shared_ptr<SharedEngine> SharedEngine::find_or_start(
    const ClientContext& context, bool starts, const std::shared_ptr<const void>& owner) {
  auto& engines = of_this_process<SharedEngines>();
  // One of these may be the last reference, which must be dropped without the mutex.
  std::vector<std::shared_ptr<SharedEngine>> others;
  const MutexLock lock(engines.mutex);
  std::erase_if(engines.all, [](const auto& one) { return one.expired(); });
  for (const auto& one : engines.all) {
    if (auto shared = one.lock()) {
      const Engine& engine = shared->engine();
      const bool matches =
          (owner && owner == shared->matched_owner_) ||
          (engine.context().config == context.config && engine.context().paths == context.paths);
      if (matches && !engine.has_failed()) {
        shared->matched_owner_ = owner;
        return shared;
      }
      others.push_back(std::move(shared));
    }
  }
  if (!starts) {
    return nullptr;
  }
  std::shared_ptr<SharedEngine> made(new SharedEngine(context, EngineUse::any));
  made->core_->handle = made;
  engines.all.push_back(made);
  return made;
}

SharedEngine::SharedEngine(const ClientContext& context, EngineUse use)
    : core_(std::make_shared<Core>(context, use)),
      thread_(start_quiet_thread([core = core_]() mutable {
        of_this_process<RunningLoops>().begin();
        core->lending.run();
        core.reset();
        of_this_process<RunningLoops>().end();
      })) {}

SharedEngine::~SharedEngine() {
  LoopLending& lending = core_->lending;
  if (std::this_thread::get_id() == thread_.get_id()) {
    lending.stop();
    thread_.detach();
  } else {
    core_->runtime.post([&lending] { lending.stop(); });
    thread_.join();
  }
}

Engine& SharedEngine::engine() { return core_->engine; }

bool SharedEngine::responds_within(std::chrono::milliseconds limit) {
  const auto ran = std::make_shared<std::promise<void>>();
  const auto response = ran->get_future();
  core_->runtime.post([ran] { ran->set_value(); });
  return response.wait_for(limit) == std::future_status::ready;
}

void SharedEngine::wait(const std::function<void(Runtime::Task done)>& start) {
  const auto done = std::make_shared<std::promise<void>>();
  const auto finished = done->get_future();
  start([done] { done->set_value(); });
  finished.wait();
}

void SharedEngine::wait_without_callbacks(const std::function<void(Runtime::Task done)>& start) {
  core_->lending.wait(start);
}

}  // namespace dexlock
