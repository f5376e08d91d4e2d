// Draws the kernel's random bytes in batches, so that a lock call needs no system call for them.
//
// Invariants:  no byte is returned twice. A batch is discarded after fork(). It also expires after
//              10 ms on the wall clock, so that clones of an idle machine do not share it.
// Threads:     any.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <span>

#include "os/mutex.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/own_pid.hpp"

namespace dexlock {

class RandomPool {
 public:
  void draw(std::span<std::byte> bytes) {
    // A child must not use the mutex either, because another thread may have held it.
    if (bytes.size() > kBatchBytes || process_ != own_pid()) {
      draw_random(bytes);
      return;
    }
    const auto now = std::chrono::system_clock::now();
    const MutexLock lock(mutex_);
    if (left_ < bytes.size() || now < drawn_at_ || now - drawn_at_ > kLifetime) {
      draw_random(batch_);
      left_ = kBatchBytes;
      drawn_at_ = now;
    }
    left_ -= bytes.size();
    std::ranges::copy(std::span(batch_).subspan(left_, bytes.size()), bytes.begin());
  }

 private:
  static constexpr std::size_t kBatchBytes = 256;
  static constexpr std::chrono::milliseconds kLifetime{10};

  const pid_t process_ = own_pid();
  Mutex mutex_;
  std::array<std::byte, kBatchBytes> batch_ GUARDED_BY(mutex_) = {};
  std::size_t left_ GUARDED_BY(mutex_) = 0;
  std::chrono::system_clock::time_point drawn_at_ GUARDED_BY(mutex_);
};

}  // namespace dexlock
