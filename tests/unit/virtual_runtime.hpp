// A runtime for unit tests. Its clocks jump to the next timer whenever no task is ready, so a test
// never waits. It uses the real file system, and the test creates its own links.
//
// Threads: one.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <random>
#include <span>
#include <string>
#include <utility>

#include "client/engine/runtime.hpp"

namespace dexlock {

class VirtualRuntime final : public Runtime {
 public:
  Instant now() const override { return {now_.time_since_epoch(), now_.time_since_epoch()}; }
  SteadyTime steady_now() const override { return now_; }
  std::chrono::system_clock::time_point wall_now() const override {
    return std::chrono::system_clock::time_point(std::chrono::years(50) + now_.time_since_epoch());
  }
  void random_bytes(std::span<std::byte> bytes) override {
    std::ranges::generate(bytes, [this] { return static_cast<std::byte>(random_()); });
  }
  void post(Task task) override { tasks_.push_back(std::move(task)); }
  bool is_running() const override { return running_; }
  std::unique_ptr<Link> make_link(const Config&, std::size_t, Link::Handlers,
                                  const ServerLinkUse&) override {
    return nullptr;
  }
  HostState& host_state() override { return system_host_state(); }
  void run_file_task(FileTask task) override {
    if (Task next = task()) {
      post(std::move(next));
    }
  }
  void run_latest_file_task(const std::string&, FileTask task) override {
    run_file_task(std::move(task));
  }

  // Returns false if `done` is still false after one virtual minute.
  bool run_until(const std::function<bool()>& done) override {
    const SteadyTime end = now_ + std::chrono::minutes(1);
    while (!done()) {
      if (!run_one(end)) {
        return false;
      }
    }
    return true;
  }

  void run_for(std::chrono::milliseconds length) {
    const SteadyTime end = now_ + length;
    while (run_one(end)) {
    }
    now_ = end;
  }

 private:
  void wake_at(SteadyTime time) override { wake_time_ = time; }

  bool run_one(SteadyTime end) {
    if (tasks_.empty()) {
      if (wake_time_ > end) {
        return false;
      }
      now_ = std::max(now_, std::exchange(wake_time_, SteadyTime::max()));
      post([this] { run_due_timers(); });
    }
    const Task task = std::move(tasks_.front());
    tasks_.pop_front();
    running_ = true;
    task();
    running_ = false;
    return true;
  }

  SteadyTime now_;
  SteadyTime wake_time_ = SteadyTime::max();
  std::deque<Task> tasks_;
  std::minstd_rand random_;  // NOLINT(cert-msc32-c,cert-msc51-cpp): tests must be repeatable.
  bool running_ = false;
};

}  // namespace dexlock
