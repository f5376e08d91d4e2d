// A program that loops over many --once keys, and starts again after the last one. It leaves the
// release to the destructor of the lease, which has to record that the job is done.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "sim/users/user.hpp"

namespace dexlock::sim {

class BatchUser final : public User {
 public:
  BatchUser(Host& host, std::size_t keys);

 private:
  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { next_start_ = within(sim_.scenario.think_max); }
  std::string state_text() const override { return "at step " + std::to_string(steps_); }

  void run_program(Process& process);
  void run_job(Process& process, const LeaseSource& source, const std::string& key);

  std::size_t keys_;
  std::size_t steps_ = 0;
  Nanoseconds next_start_{};
};

}  // namespace dexlock::sim
