// The engine of one blocking call. It runs on the calling thread and starts no background loop, so
// the call also works inside a library callback and after fork().
//
// Threads: one.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/api/default_client.hpp"
#include "client/engine/engine_handle.hpp"
#include "client/ops/lock_editor.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {

// Checks the name of a lock, and returns the client's configuration for it.
[[nodiscard]] Result<ClientContext> context_for_lock(const std::string& name, const Client& client);

class CallEngine {
 public:
  struct Options {
    bool forms_group = true;
    std::optional<KeeperUse> keeper = {};  // The call uses its SSH sessions.
    Remarks* remarks = nullptr;            // It receives warnings, and notes about the servers.
  };

  [[nodiscard]] static Result<CallEngine> open(const std::string& name, const Options& options,
                                               const Client& client = default_client());
  CallEngine(ClientContext context, std::string name, const Options& options);
  CallEngine(CallEngine&&) noexcept = default;
  CallEngine& operator=(CallEngine&&) = delete;
  // Adds the notes to the remarks, and leaves a hint for the next call with the keeper.
  ~CallEngine();

  // See EngineHandle::run().
  template <class T, class Start>
  [[nodiscard]] Result<T> run(const Start& start) {
    return handle_->run<T>(start);
  }
  // Runs the operation that changes the lock's record.
  [[nodiscard]] Result<AmendOutcome> amend(const Amendment& amendment);
  [[nodiscard]] EngineHandle& handle() { return *handle_; }
  [[nodiscard]] Engine& engine() { return handle_->engine(); }

 private:
  struct Resources;

  std::string name_;
  Remarks* remarks_;
  std::shared_ptr<Resources> own_;
  std::unique_ptr<DrivenEngine> handle_;
};

}  // namespace dexlock
