// dex-lock as a program uses it: the library's interface, with the configuration of the
// environment.
//
// Threads: any.
#pragma once

#include <atomic>
#include <cstddef>

#include "bench/peer/lock_client.hpp"
#include "dexlock/client.hpp"

namespace dexlock::bench {

// One program that acquires and releases `clients` locks over and over, each as soon as it has the
// answer to the call before, without a thread for each.
class ManyAtOnce {
 public:
  explicit ManyAtOnce(std::size_t clients);
  // Returns when no call is under way any more.
  ~ManyAtOnce();
  ManyAtOnce(const ManyAtOnce&) = delete;
  ManyAtOnce& operator=(const ManyAtOnce&) = delete;

  [[nodiscard]] std::size_t cycles() const { return cycles_; }

 private:
  void begin(std::size_t client);
  void end();

  Client client_;  // stays connected while no lock is under way
  std::atomic<std::size_t> cycles_ = 0;
  std::atomic<std::size_t> running_ = 0;
  std::atomic<bool> over_ = false;
};

}  // namespace dexlock::bench
