// A function with its own stack, so that blocking code can wait for simulated time.
//
// Threads: one. Stacks are reused.
#pragma once

#include <ucontext.h>

#include <array>
#include <cstddef>
#include <memory>
#include <vector>

#include "sim/base/schedule.hpp"

namespace dexlock::sim {

class Fiber {
 public:
  explicit Fiber(Action body);
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;
  // Requires that the body has finished or has never started.
  ~Fiber();

  // Runs the body until it calls yield() or returns.
  void resume();
  void yield();

  [[nodiscard]] bool has_started() const { return has_started_; }
  [[nodiscard]] bool has_finished() const { return has_finished_; }

 private:
  using Stack = std::array<std::byte, std::size_t{512} * 1024>;

  static std::vector<std::unique_ptr<Stack>>& spare_stacks();
  static Fiber*& starting();
  static void enter();

  Action body_;
  std::unique_ptr<Stack> stack_;
  ucontext_t own_{};
  ucontext_t caller_{};
  bool has_started_ = false;
  bool has_finished_ = false;
};

}  // namespace dexlock::sim
