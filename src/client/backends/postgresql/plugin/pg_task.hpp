// Runs blocking work on a thread of its own, so that one silent host does not delay the others.
//
// Threads: the event loop's, except for the work. The handler may destroy the task.
#pragma once

#include <functional>
#include <memory>

#include "net/plugin_loop.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

class PgTask {
 public:
  // The work returns a handler, which runs on the loop unless the task has been destroyed. The
  // descriptor `canceled` becomes readable when the task is destroyed.
  using Work = std::function<std::function<void()>(int canceled)>;

  PgTask() = default;
  PgTask(const PgTask&) = delete;
  PgTask& operator=(const PgTask&) = delete;
  ~PgTask();

  // Returns null if the process has run out of threads or descriptors.
  [[nodiscard]] static std::unique_ptr<PgTask> start(PluginLoop& loop, Work work);

 private:
  struct Shared;
  void await_result();

  std::shared_ptr<Shared> shared_;
  UniqueFd socket_;
  std::unique_ptr<PluginWatch> watch_;
};

}  // namespace dexlock
