#include "client/backends/postgresql/plugin/pg_task.hpp"

#include <fcntl.h>
#include <locale.h>
#include <sys/socket.h>

#include <array>
#include <atomic>
#include <system_error>
#include <utility>

#include "os/platform/quiet_thread.hpp"

namespace dexlock {

struct PgTask::Shared {
  UniqueFd socket;
  std::function<void()> handler;
  std::atomic<bool> is_done = false;
};

// Unlike close, shutdown also works if a child process has inherited the descriptor.
PgTask::~PgTask() { ::shutdown(socket_.get(), SHUT_WR); }

std::unique_ptr<PgTask> PgTask::start(PluginLoop& loop, Work work) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) != 0) {
    return nullptr;
  }
  for (const int end : ends) {
    ::fcntl(end, F_SETFD, FD_CLOEXEC);
  }
  auto task = std::make_unique<PgTask>();
  task->socket_.reset(ends[0]);
  task->shared_ = std::make_shared<Shared>();
  task->shared_->socket.reset(ends[1]);
  task->watch_ = loop.watch(ends[0]);
  if (!task->watch_) {
    return nullptr;
  }
  try {
    start_quiet_thread([shared = task->shared_, work = std::move(work)] {
      // Otherwise, libpq would translate its own messages in a program that calls setlocale.
      static auto* const kEnglish = ::newlocale(LC_ALL_MASK, "C", nullptr);
      ::uselocale(kEnglish);
      shared->handler = work(shared->socket.get());
      shared->is_done = true;
      ::shutdown(shared->socket.get(), SHUT_WR);
    }).detach();
  } catch (const std::system_error&) {
    return nullptr;
  }
  task->await_result();
  return task;
}

void PgTask::await_result() {
  watch_->when_readable(
      [this] { shared_->is_done ? std::exchange(shared_->handler, nullptr)() : await_result(); });
}

}  // namespace dexlock
