// Chooses the engine for one blocking call. The call uses this process's shared connections if there
// are any. Otherwise it runs an engine of its own on the calling thread, and starts no event loop
// in the background. So does a call from a library callback, which must not wait for the shared
// loop.
//
// Threads: one.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/engine/engine_handle.hpp"
#include "client/ops/lock_editor.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {

class CallEngine {
 public:
  struct Options {
    bool forms_group = true;
    // The call saves state or calls the caller back, both of which belong on the calling thread.
    bool needs_own_thread = false;
    std::optional<KeeperUse> keeper = {};  // It lends its SSH connections to the call.
    Remarks* remarks = nullptr;            // It receives warnings, and notes about the servers.
  };

  // Checks the name of the lock, and loads the configuration.
  [[nodiscard]] static Result<CallEngine> open(const std::string& name, const Options& options);
  CallEngine(ClientContext context, std::string name, const Options& options);
  CallEngine(CallEngine&&) noexcept = default;
  CallEngine& operator=(CallEngine&&) = delete;
  // Adds the notes to the remarks, and returns the connections to the keeper.
  ~CallEngine();

  // See EngineHandle::run().
  template <class T, class Start>
  [[nodiscard]] Result<T> run(const Start& start) {
    return handle_->run<T>(start);
  }
  // Runs the operation that changes the lock's record.
  [[nodiscard]] Result<AmendOutcome> amend(const Amendment& amendment) {
    return run<AmendOutcome>(
        [&](Engine& on, auto done) { return start_amend(on, name_, amendment, std::move(done)); });
  }
  [[nodiscard]] Engine& engine() { return handle_->engine(); }

 private:
  struct Own;

  std::string name_;
  Remarks* remarks_;
  std::shared_ptr<Own> own_;
  std::shared_ptr<EngineHandle> handle_;
};

}  // namespace dexlock
