// One of many clients that share a semaphore with a pipeline. After the faults have stopped, they
// all queue during the pipeline's last reservation.
//
// Threads: none.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "sim/users/pipeline_runner.hpp"
#include "sim/users/run_user.hpp"

namespace dexlock::sim {

class CrowdUser final : public RunUser {
 public:
  enum class Role {
    kept_out,  // It needs the whole lock.
    admitted,  // It queues last, and must get one permit before the reservation ends.
    namesake,  // It runs a command named "reserve" until the faults stop.
  };

  // Users with the same `shared` run in one process.
  CrowdUser(Host& host, Role role, std::shared_ptr<Pipeline> pipeline,
            std::shared_ptr<std::weak_ptr<Process>> shared);

 private:
  std::optional<Nanoseconds> user_timer() const override { return next_step_; }
  void on_user_timer() override;
  void on_granted() override;
  void on_refused(const Error&) override { on_released(); }
  void on_released() override;
  void on_process_lost() override { on_released(); }
  void on_healed() override { next_step_ = sim_.now(); }
  std::string state_text() const override;

  void start_job();

  Role role_;
  std::shared_ptr<Pipeline> pipeline_;
  std::shared_ptr<std::weak_ptr<Process>> shared_;
  std::optional<Nanoseconds> next_step_;
  bool has_job_ = false;
  bool is_last_round_ = false;
};

}  // namespace dexlock::sim
