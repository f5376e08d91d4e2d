// A host that runs a few jobs on servers that are slow but have no faults. Each job must get its
// lock, keep it to the end, release it, and be recorded as done.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>

#include "sim/users/user.hpp"

namespace dexlock::sim {

class SteadyJobUser final : public User {
 public:
  static constexpr int kJobs = 3;

  using User::User;

 private:
  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override {}
  std::string state_text() const override { return "at job " + std::to_string(finished_ + 1); }

  // Returns what went wrong, or an empty string.
  [[nodiscard]] std::string run_job(Process& process);

  int finished_ = 0;
};

}  // namespace dexlock::sim
