// One group's copy of a lock, for a command that changes it in several blocking steps. The
// connections stay open when the command moves on to another lock.
//
// Threads: one, which drives the runtime.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "client/engine/engine_handle.hpp"
#include "client/ops/blocking_engine.hpp"
#include "client/ops/lock_editor.hpp"

namespace dexlock {

class RemoteLock {
 public:
  RemoteLock(Runtime& runtime, ClientContext context, std::string name)
      : handle_(runtime, std::move(context), blocking_call_options(true, nullptr)) {
    switch_to(std::move(name));
  }

  void switch_to(std::string name) {
    editor_ = std::make_unique<LockEditor>(handle_.engine(), std::move(name));
  }

  [[nodiscard]] Result<std::vector<LockHolder>> view() {
    return handle_.result_of<std::vector<LockHolder>>(
        [&](auto done) { editor_->view(std::move(done)); });
  }
  [[nodiscard]] Result<AmendOutcome> amend(const Amendment& amendment) {
    return handle_.result_of<AmendOutcome>(
        [&](auto done) { editor_->amend(amendment, std::move(done)); });
  }
  [[nodiscard]] Result<ChangeOutcome> drain(std::chrono::milliseconds limit,
                                            const LockEditor::OnWait& on_wait) {
    return handle_.result_of<ChangeOutcome>(
        [&](auto done) { editor_->drain(limit, on_wait, std::move(done)); });
  }

  [[nodiscard]] Cluster& cluster() { return handle_.engine().cluster(); }

 private:
  DrivenEngine handle_;
  std::unique_ptr<LockEditor> editor_;
};

}  // namespace dexlock
