#include "client/host/warn.hpp"

#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <functional>
#include <set>
#include <utility>

#include "base/message_lines.hpp"
#include "dexlock/warnings.hpp"
#include "os/mutex.hpp"
#include "os/of_this_process.hpp"

namespace dexlock {
namespace {

constinit std::atomic<bool> is_for_application = true;

struct WarningSink {
  Mutex mutex;
  std::function<void(const std::string&)> handler GUARDED_BY(mutex);
  std::set<std::string> delivered GUARDED_BY(mutex);
};

void print_warning(const std::string& text) {
  constexpr std::size_t kBytesMax = 2048;  // A pipe that has any room takes this much.
  std::string line = "dex-lock: ";
  for (const char c : text.substr(0, kBytesMax)) {
    line += c >= ' ' && c <= '~' ? c : '?';
  }
  line = message_lines(std::move(line), "\n  ") + '\n';
  // A pipe without a reader also reports POLLERR, and writing to it would raise SIGPIPE. macOS
  // answers POLLNVAL for devices that it cannot poll.
  pollfd out{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  if (::poll(&out, 1, 0) == 1 && (out.revents == POLLOUT || out.revents == POLLNVAL)) {
    static_cast<void>(::write(STDERR_FILENO, line.data(), line.size()) < 0);
  }
}

}  // namespace

void set_warning_handler(std::function<void(const std::string&)> handler) {
  auto& sink = of_this_process<WarningSink>();
  const MutexLock lock(sink.mutex);
  sink.handler = std::move(handler);
}

bool serves_application() { return is_for_application; }

void set_serves_application(bool serves) noexcept { is_for_application = serves; }

void warn_once(const std::string& text) {
  auto& sink = of_this_process<WarningSink>();
  {
    const MutexLock lock(sink.mutex);
    if (!sink.delivered.insert(text).second) {
      return;
    }
  }
  deliver_warning(text);
}

void deliver_warning(const std::string& text) {
  auto& sink = of_this_process<WarningSink>();
  std::function<void(const std::string&)> deliver = print_warning;
  {
    const MutexLock lock(sink.mutex);
    if (sink.handler) {
      deliver = sink.handler;
    }
  }
  deliver(text);
}

}  // namespace dexlock
