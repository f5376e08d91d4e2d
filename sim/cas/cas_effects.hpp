// Reports the writes to a simulated compare-and-swap store to the checkers.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "client/backends/cas/rules/stored_lock.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class CasEffects {
 public:
  explicit CasEffects(Simulation& sim) : sim_(sim) {}

  // `before` is empty if the key was absent.
  void on_put(const std::string& key, const std::string& before, const std::string& text);
  // Returns the highest token that any lock has had.
  [[nodiscard]] std::uint64_t highest_token() const;

 private:
  struct Lock {
    Record value;               // This is the value of the latest write, even if it was lost.
    std::uint64_t granted = 0;  // No write has listed a higher token.
  };

  void on_root(const std::string& before, const std::string& text);
  void on_record(RegisterCheckers& checkers, Lock& lock, const Durable& before,
                 const Durable& after);
  void on_queue(RegisterCheckers& checkers, const StoredLock& before, const StoredLock& after);

  Simulation& sim_;
  std::string group_;
  // For each generation, this is the first one since which no write has been lost.
  std::map<std::uint64_t, std::uint64_t> intact_since_;
  std::map<std::string, Lock> locks_;
};

}  // namespace dexlock::sim
