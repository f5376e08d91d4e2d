// The processor of a simulated etcd member. Like Go's scheduler, it runs the open calls in turns,
// so expensive calls delay cheap ones. It finishes a call even if the client has left.
//
// Threads: none.
#pragma once

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>

#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class EtcdProcessor {
 public:
  explicit EtcdProcessor(Simulation& sim) : sim_(sim) {}
  EtcdProcessor(const EtcdProcessor&) = delete;
  EtcdProcessor& operator=(const EtcdProcessor&) = delete;

  void run(Nanoseconds cost, Action on_done) {
    tasks_.push_back({cost, std::move(on_done)});
    if (tasks_.size() == 1) {
      start_slice();
    }
  }

 private:
  static constexpr Nanoseconds kSlice = std::chrono::milliseconds(10);

  struct Task {
    Nanoseconds left;
    Action on_done;
  };

  void start_slice() {
    sim_.after(std::min(tasks_.front().left, kSlice), [this] {
      Task& task = tasks_.front();
      if (task.left > kSlice) {
        tasks_.push_back({task.left - kSlice, std::move(task.on_done)});
      } else {
        task.on_done();
      }
      tasks_.pop_front();
      if (!tasks_.empty()) {
        start_slice();
      }
    });
  }

  Simulation& sim_;
  std::deque<Task> tasks_;
};

}  // namespace dexlock::sim
