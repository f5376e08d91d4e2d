// A program that repeatedly acquires a lease, works for a while and releases it. It uses wait
// limits, single tries, sets and pools of locks, stored values and job options.
//
// Threads: none.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sim/users/lease_holder.hpp"

namespace dexlock::sim {

class LeaseUser final : public LeaseHolder {
 public:
  // Users with the same `shared` slot run in one process, and therefore on one engine.
  using SharedProcess = std::shared_ptr<std::weak_ptr<Process>>;
  LeaseUser(Host& host, const std::vector<std::string>& names, SharedProcess shared = nullptr);

 private:
  enum class Aim { idle, waiting, holding, stopping, releasing, done };

  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_granted() override;
  void on_refused(const Error& error) override;
  void on_lost(const std::string& why) override;
  void on_released() override;
  void on_process_lost() override;
  void on_healed() override;
  void on_work_stopped() override;
  Nanoseconds work_limit() const override;
  std::string state_text() const override;

  void rest();
  void begin_asking();
  void find_process();
  void choose_locks(LeaseRequest& asked);
  void choose_job(LeaseRequest& asked);
  void mark_work(LeaseOptions& options);
  void on_wanted(const Wanted& wanted);
  void begin_stopping();
  void finish_work();

  SharedProcess shared_;
  Aim aim_ = Aim::idle;
  std::optional<Nanoseconds> until_;  // The present aim ends by itself at this time.
  std::optional<Nanoseconds> store_at_;
  std::string job_;
  bool served_ = false;
};

}  // namespace dexlock::sim
