// A host that starts one deployment after another with --replace or --latest. Unless somebody has
// to wait for them, most deployments keep running until a newer one stops them.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "sim/users/run_user.hpp"

namespace dexlock::sim {

// What all deployers of a lock have started, in true time. A rank is a build number if the runs
// have one, and otherwise the start time in nanoseconds.
struct Deployments {
  bool are_numbered = false;
  std::int64_t newest_begun = 0;  // This is the highest rank that has begun its work.
  std::multiset<std::int64_t> started;
  std::set<std::string> with_latest;  // These runs must not stop a holder.
};

class Deployer final : public RunUser {
 public:
  Deployer(Host& host, std::shared_ptr<Deployments> all);

  // Each run must get the lock or be superseded.
  bool is_satisfied() const override { return !is_waiting_; }

 private:
  std::optional<Nanoseconds> user_timer() const override;
  void on_user_timer() override;
  void on_granted() override;
  void on_command_started() override;
  void on_refused(const Error& error) override;
  void on_released() override;
  void on_process_lost() override { on_released(); }
  std::string state_text() const override;

  void start_run();
  void on_wanted(const Wanted& wanted);
  void check_that_newer_run_exists();
  [[nodiscard]] std::int64_t clock_error() const;

  std::shared_ptr<Deployments> all_;
  std::int64_t rank_ = 0;
  bool is_waiting_ = false;
  std::optional<Nanoseconds> next_step_;
};

}  // namespace dexlock::sim
