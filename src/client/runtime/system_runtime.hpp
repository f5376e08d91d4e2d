// The real runtime: a Boost.Asio event loop, the kernel's clocks and randomness, real connections,
// and a thread for file access that starts when it is first needed.
//
// Threads: as Runtime. The runtime has no thread for its loop. Its owner calls run() or
//          run_until().
#pragma once

#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <optional>

#include "client/engine/runtime.hpp"
#include "client/runtime/loop_lending.hpp"
#include "os/random_pool.hpp"

namespace dexlock {

class SystemRuntime final : public Runtime {
 public:
  // Throws std::runtime_error if the process has run out of file descriptors.
  SystemRuntime();

  Instant now() const override;
  std::uint32_t drift_ppm() const override;
  SteadyTime steady_now() const override { return std::chrono::steady_clock::now(); }
  std::chrono::system_clock::time_point wall_now() const override;
  void random_bytes(std::span<std::byte> bytes) override;
  void post(Task task) override;
  bool run_until(const std::function<bool()>& done) override;
  bool is_running() const override {
    return keep_running_.get_executor().running_in_this_thread() ||
           (lending_ && lending_->is_in_own_task());
  }
  std::unique_ptr<Link> make_link(const Config& config, std::size_t server, Link::Handlers handlers,
                                  const ServerLinkUse& use) override;
  HostState& host_state() override { return system_host_state(); }
  void run_file_task(FileTask task) override;
  void run_latest_file_task(const std::string& key, FileTask task) override;

  // Runs the loop until stop() is called.
  void run() { loop_.run(); }
  // Runs what is ready, without waiting for more.
  void run_ready() { loop_.poll(); }
  // Stops the loop permanently. Any thread may call this.
  void stop() { loop_.stop(); }
  // Throws std::system_error if the thread cannot be started.
  void start_file_thread();

  // Prepares the loop to be lent to blocking calls. The owner must call this before it starts a
  // thread, and must then run and stop the loop through the result.
  [[nodiscard]] LoopLending& start_lending(std::function<bool()> is_unshared);

  [[nodiscard]] boost::asio::io_context& loop() { return loop_; }

 private:
  void wake_at(SteadyTime time) override;

  boost::asio::io_context loop_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> keep_running_;
  boost::asio::steady_timer timer_;
  RandomPool random_;
  std::optional<LoopLending> lending_;
  std::atomic<bool> may_lend_links_ = true;
};

}  // namespace dexlock
