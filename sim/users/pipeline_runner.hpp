// A host that runs the steps of a pipeline: it reserves a lock, extends or renews the reservation,
// runs jobs under the key, and unreserves the lock. Each step is a new process, and any runner of
// the pipeline may get the next one.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "sim/users/run_user.hpp"

namespace dexlock::sim {

struct Pipeline {
  // After the faults have stopped, a pipeline goes through these stages once. It keeps the other
  // clients waiting until its job has run.
  enum class Stage { reserve, work, end, done };

  std::string key;
  std::vector<std::string> names;  // With several, the pipeline reserves any one of them.
  std::optional<Sharing> sharing{};
  std::string reserved{};       // This is the lock that `reserve` has last reported.
  bool is_changing = false;     // A runner is reserving or unreserving.
  bool may_be_endless = false;  // The key may have a reservation without an end.
  bool has_renewed = false;     // The stored end time may then be later than the real end.
  Stage stage = Stage::reserve;
  std::size_t awaited = 0;  // The last reservation stays until this many other users are served.
  std::optional<Nanoseconds> try_limit{};  // A `reserve --try` must finish within this time.
};

class PipelineRunner final : public RunUser {
 public:
  PipelineRunner(Host& host, std::shared_ptr<Pipeline> pipeline);

  bool is_satisfied() const override;

 private:
  enum class Step { none, reserve, unreserve, force, job };

  std::optional<Nanoseconds> user_timer() const override { return next_step_; }
  void on_user_timer() override;
  void on_granted() override;
  void on_command_started() override;
  void on_refused(const Error&) override { end_step(); }
  void on_released() override { end_step(); }
  void on_process_lost() override { end_step(); }
  void on_healed() override;
  std::string state_text() const override;

  [[nodiscard]] Step draw_step() const;
  [[nodiscard]] Step closing_step();
  void start_step(Step step);
  void end_step();
  template <class Options>
  void limit_wait(Options& options);

  void start_reserve();
  // `renewed_until` is the true time for which a renewed reservation is promised.
  void on_reserved(const Result<LockReservation>& result, WallTime least_end,
                   std::optional<Nanoseconds> renewed_until);
  void unreserve(Process& process);
  void start_job();
  void on_wanted(Nanoseconds asked_at);

  std::shared_ptr<Pipeline> pipeline_;
  Step step_ = Step::none;
  std::optional<Nanoseconds> next_step_;
  std::stop_source cancellation_;
  std::string job_lock_;
};

}  // namespace dexlock::sim
