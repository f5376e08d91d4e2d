// The engine that all leases and observers of one configuration share within a process. It runs on
// a background thread for as long as any of them exists, or a release is pending.
//
// Invariants:  a child of fork() never uses its parent's engines.
// Threads:     any.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <thread>

#include "client/engine/engine_handle.hpp"

namespace dexlock {

// Neither reading nor inspection forms a group. Reading still finishes an interrupted change of
// servers, because it needs a majority to return a value.
enum class EngineUse { any, reading, inspection };

class SharedEngine final : public EngineHandle {
 public:
  // Returns the engine for this configuration. If none is running and `starts` is false, returns
  // null. Throws std::runtime_error if the process has run out of threads or file descriptors.
  // Each result counts as one user of the engine, together with all its copies. If `owner` keeps
  // `context` unchanged, further calls with that owner need not compare the configuration.
  [[nodiscard]] static std::shared_ptr<SharedEngine> of(
      const ClientContext& context, bool starts = true,
      const std::shared_ptr<const void>& owner = {});
  // Returns the result of of() for `any` use, or if that engine is already in use. Otherwise it
  // returns an engine that is limited to `use`, and that lasts until the other one is used or ends.
  [[nodiscard]] static std::shared_ptr<SharedEngine> for_use(
      EngineUse use, const ClientContext& context, bool starts,
      const std::shared_ptr<const void>& owner = {});
  // Keeps the engine for this configuration running, and connects it if `opens` is set. The result
  // does not count as a user, so a blocking call can still run the loop. Throws like of().
  [[nodiscard]] static std::shared_ptr<void> keep_running(const ClientContext& context, bool opens);
  // Waits until every background thread has finished. Returns false after `limit`.
  static bool wait_for_none(std::chrono::milliseconds limit);
  // All users must have left the engine. If this runs on the background thread, that thread
  // finishes afterwards.
  ~SharedEngine() override;

  Engine& engine() override;
  void wait(const std::function<void(Runtime::Task done)>& start) override;
  // Runs the loop on this thread if the caller's handle is the only one, and if it can do so
  // without waking the background thread. See LoopLending.
  void wait_without_callbacks(const std::function<void(Runtime::Task done)>& start) override;
  // Returns true if the event loop runs a task within `limit`.
  [[nodiscard]] bool responds_within(std::chrono::milliseconds limit);

 private:
  struct Core;
  SharedEngine(const ClientContext& context, EngineUse use);
  static std::shared_ptr<SharedEngine> find_or_start(const ClientContext& context, bool starts,
                                                     const std::shared_ptr<const void>& owner = {});
  void mark_used();

  std::shared_ptr<Core> core_;  // The thread owns it too.
  std::thread thread_;
  std::shared_ptr<const void> matched_owner_;  // The mutex of the list of engines guards this.
  std::map<EngineUse, std::shared_ptr<SharedEngine>> readers_;  // It guards these too.
  std::atomic<bool> is_used_ = false;
};

}  // namespace dexlock
