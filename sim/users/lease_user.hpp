// A program that repeatedly acquires a lease, works for a while and releases it. It uses wait
// limits, single tries, sets and pools of locks, stored values and job options.
//
// Threads: none.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sim/users/run_user.hpp"

namespace dexlock::sim {

class LeaseUser final : public RunUser {
 public:
  // Users with the same `shared` slot run in one process, and therefore on one engine.
  using SharedProcess = std::shared_ptr<std::weak_ptr<Process>>;
  LeaseUser(Host& host, const std::vector<std::string>& names, SharedProcess shared = nullptr);

  [[nodiscard]] bool can_rest() const override { return true; }
  void begin_rest() override;

 private:
  enum class Aim { idle, waiting, holding, releasing, done };

  std::optional<Nanoseconds> user_timer() const override { return until_; }
  void on_user_timer() override;
  void on_granted() override;
  void on_command_started() override;
  void on_refused(const Error& error) override;
  void on_released() override;
  void on_process_lost() override;
  void on_healed() override;
  std::string state_text() const override;

  void rest();
  void begin_asking();
  void find_process();
  void choose_locks(LeaseRequest& asked);
  void choose_job(LeaseRequest& asked);
  void mark_work(LeaseOptions& options);

  SharedProcess shared_;
  Aim aim_ = Aim::idle;
  std::optional<Nanoseconds> until_;  // A holder stores a value then, and any other aim ends.
  std::string job_;
  bool served_ = false;
  bool is_resting_ = false;
};

}  // namespace dexlock::sim
