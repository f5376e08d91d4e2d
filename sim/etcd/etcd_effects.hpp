// Translates changes of etcd's keys into events for the checkers. The cluster is the only acceptor
// of its group, so every value that it stores is chosen.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

inline constexpr std::string_view kEtcdPrefix = "/sim/";

// The parts of the key PREFIX KIND/LOCK#SUFFIX.
struct EtcdKeyParts {
  std::string_view kind;
  std::string_view lock;
};
[[nodiscard]] EtcdKeyParts split_etcd_key(std::string_view key);

class EtcdEffects {
 public:
  explicit EtcdEffects(Simulation& sim) : sim_(sim) {}

  // `before` is empty if the key is new.
  void on_put(std::string_view key, const std::string& before, const std::string& value,
              std::int64_t revision);
  void on_removed(std::string_view key, const std::string& value);

  [[nodiscard]] bool has_group() const { return !group_.empty(); }

 private:
  struct Lock {
    RegisterCheckers& checkers;
    Record value = {};  // This is the latest value, or the one that the record started with.
    std::uint64_t mark = 0;
  };

  [[nodiscard]] Lock& lock_named(std::string_view name);
  void on_group(const std::string& text);
  void on_record(Lock& lock, const std::string& before, const std::string& text,
                 std::int64_t revision);
  void on_beat(Lock& lock, std::string_view text, bool is_new_key);
  void on_ticket(Lock& lock, const std::string& text, bool is_removed);

  Simulation& sim_;
  std::string group_;  // This is empty until a group is active.
  Epoch epoch_{0};
  std::map<std::string, Lock, std::less<>> locks_;
};

}  // namespace dexlock::sim
