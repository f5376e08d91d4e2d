#include "client/runtime/system_runtime.hpp"

#include <boost/asio/post.hpp>
#include <utility>

#include "client/engine/link_setup.hpp"
#include "net/side_thread.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {

SystemRuntime::SystemRuntime() : loop_(1), keep_running_(loop_.get_executor()), timer_(loop_) {}

Instant SystemRuntime::now() const { return dexlock::now(); }

std::uint32_t SystemRuntime::drift_ppm() const { return clock_drift_ppm(); }

std::chrono::system_clock::time_point SystemRuntime::wall_now() const {
  return std::chrono::system_clock::now();
}

void SystemRuntime::random_bytes(std::span<std::byte> bytes) { random_.draw(bytes); }

void SystemRuntime::post(Task task) {
  if (lending_ && (!is_running() || lending_->is_borrowed())) {
    lending_->post(std::move(task));
  } else {
    boost::asio::post(loop_, std::move(task));
  }
}

// Only the links to native servers, PostgreSQL and Kubernetes can be lent. An ssh process is killed
// when the thread that started it exits, and the requests to a plain-file store or to etcd have
// steps that a pause would delay.
LoopLending& SystemRuntime::start_lending(std::function<bool()> is_unshared) {
  return lending_.emplace(loop_,
                          LoopLending::Conditions{.is_unshared =
                                                      [this, is_unshared = std::move(is_unshared)] {
                                                        return may_lend_links_ && is_unshared();
                                                      },
                                                  .next_timer = [this] { return next_expiry(); },
                                                  .run_timers = [this] { run_due_timers(); }});
}

bool SystemRuntime::run_until(const std::function<bool()>& done) {
  while (!done()) {
    if (loop_.run_one() == 0) {
      return false;
    }
  }
  return true;
}

std::unique_ptr<Link> SystemRuntime::make_link(const Config& config, std::size_t server,
                                               Link::Handlers handlers, const ServerLinkUse& use) {
  const ServerEntry& entry = config.servers.at(server);
  if (!entry.capabilities.runs_on_any_thread) {
    may_lend_links_ = false;
  }
  return entry.backend->make_link({*this, loop_, config, entry, std::move(handlers), use});
}

void SystemRuntime::run_file_task(FileTask task) { on_file_thread(loop_, std::move(task)); }

void SystemRuntime::run_latest_file_task(const std::string& key, FileTask task) {
  file_thread(loop_).put_latest(key, std::move(task));
}

void SystemRuntime::start_file_thread() { static_cast<void>(file_thread(loop_)); }

void SystemRuntime::wake_at(SteadyTime time) {
  if (lending_ && lending_->is_borrowed()) {
    return;
  }
  timer_.expires_at(time);
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (!error) {
      run_due_timers();
    }
  });
}

}  // namespace dexlock
