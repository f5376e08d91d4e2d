// A crowd queues behind a holder and meets a fate. Later jobs then ask for the lock. The script
// checks the queue's rules for dead waiters, on servers that have no faults.
//
// Threads: none.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "sim/runtime/process.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class DeadCrowd {
 public:
  enum class Fate {
    killed,
    hung,
    paused,  // The crowd continues before its tickets expire, so nobody may pass it.
    spared,  // Only the holder dies, so the order must stay as it is.
  };
  enum class Caller { waits, waits_briefly, limits_queue, tries };

  struct Plan {
    Fate fate = Fate::killed;
    Caller caller = Caller::waits;
    std::size_t size = 1;
    bool has_readers = false;   // All but the first holder share the lock.
    bool has_survivor = false;  // The waiter in the middle of a dead crowd stays alive.
  };

  DeadCrowd(Simulation& sim, const Plan& plan, std::function<Host&()> add_host);

  void start();
  [[nodiscard]] bool is_over() const { return is_over_; }

 private:
  struct Job {
    std::shared_ptr<Process> process;
    std::stop_source stop{};
    LeasePointer lease{};
  };

  Job& start_job(LeaseOptions options, JobOptions limits, std::function<void(Job&)> on_granted);
  void release(Job& job, Action then = {});
  void add_waiter();
  void on_waiter_granted(Job& job, std::size_t position);
  void strike();
  void start_next_job();
  void on_next_job_granted(Job& job);
  void expect(bool holds, const std::string& problem);
  [[nodiscard]] bool is_dead() const {
    return plan_.fate == Fate::killed || plan_.fate == Fate::hung;
  }

  Simulation& sim_;
  const Plan plan_;
  const std::function<Host&()> add_host_;
  const std::chrono::milliseconds claim_;
  std::deque<Job> jobs_;  // The holder is first, and the crowd follows in order.
  std::uint64_t last_token_ = 0;
  std::size_t served_ = 0;
  std::size_t next_jobs_ = 0;
  Nanoseconds asked_at_{};
  bool is_over_ = false;
};

}  // namespace dexlock::sim
