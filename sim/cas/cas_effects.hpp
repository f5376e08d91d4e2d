// Reports the writes to a simulated compare-and-swap store to the checkers.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "client/backends/cas/rules/stored_lock.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class CasEffects {
 public:
  explicit CasEffects(Simulation& sim) : sim_(sim) {}

  // `before` is empty if the key was absent.
  void on_put(const std::string& key, const std::string& before, const std::string& text);
  // The store may have lost writes just now.
  void on_loss() { lost_at_ = sim_.now(); }
  // No holder of this generation or of an earlier one may continue.
  void on_restore(std::uint64_t generation);
  // Returns the highest token that any lock has had.
  [[nodiscard]] std::uint64_t highest_token() const;

 private:
  struct Lock {
    Record value;                    // This is the value of the latest write, even if it was lost.
    std::uint64_t granted = 0;       // No write has listed a higher token.
    std::set<FencingToken> resumed;  // These holders have not outlasted their stand-in yet.
  };

  void on_root(const std::string& before, const std::string& text);
  [[nodiscard]] Record record_after_loss(const Lock& lock, const StoredLock& old,
                                         std::uint64_t generation) const;
  void count_continuing_holders(Lock& lock, const StoredLock& before, const StoredLock& after);
  void on_record(RegisterCheckers& checkers, Lock& lock, const Durable& before,
                 const Durable& after);
  void on_queue(RegisterCheckers& checkers, const StoredLock& before, const StoredLock& after);

  Simulation& sim_;
  std::string group_;
  // For each generation, this is the first one since which no write has been lost.
  std::map<std::uint64_t, std::uint64_t> intact_since_;
  std::map<std::string, Lock> locks_;
  std::set<std::uint64_t> restored_generations_;  // A restore has ended each of these.
  Nanoseconds lost_at_{};
};

}  // namespace dexlock::sim
