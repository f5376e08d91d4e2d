// Stops a package without instructions from a supervisor. A guard does this when its lease ends or
// its supervisor is gone, and a supervisor does it when its guard is gone.
//
//   1. Run each stop command. A command gets an equal share of the remaining time, so one that
//      hangs does not keep the next one from removing an address.
//   2. After a failed command, check the resource. If it is down, there was nothing to stop.
//      Otherwise kill the processes, continue, and then repeat all commands once.
//   3. Kill the remaining processes, and wait until they are gone.
//   4. If any of this fails or the time runs out, kill everything and run the fence command.
//
// All times are readings of the boot clock. That clock can be slewed, so a driver calls
// correct_kill_time() before next().
//
// Threads: one.      Never does: read a clock, run anything.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "failover/rules/guard_message.hpp"
#include "failover/rules/process_action.hpp"

namespace dexlock {

// Returns the variables that tell a package's commands which lock they run under.
[[nodiscard]] std::vector<std::string> lock_environment(const std::string& lock,
                                                        std::uint64_t token);

class EmergencyStop {
 public:
  // The processes are killed at `kill_at` if the stop commands have not succeeded by then.
  EmergencyStop(Will will, std::vector<std::string> environment, Nanoseconds kill_at);

  // `kill_at` is the time of the kill by the latest clock readings. It never postpones the kill.
  void correct_kill_time(Nanoseconds kill_at) { kill_at_ = std::min(planned_kill_at_, kill_at); }
  // Returns the next action, or nothing if the stop has to wait or is over.
  [[nodiscard]] std::optional<ProcessAction::Any> next(Nanoseconds now);
  void on_command_ended(const StepEnd& end, Nanoseconds now);
  void on_swept(const SweepResult& result, Nanoseconds now);

  // Returns when next() is due, or nothing while a command runs.
  [[nodiscard]] std::optional<Nanoseconds> wake_time() const;
  [[nodiscard]] bool is_over() const { return phase_ == Phase::over && actions_.empty(); }
  // Once the stop is over, this says why the package may still be running. It is empty on success.
  [[nodiscard]] const std::string& error() const { return error_; }

 private:
  enum class Phase { stop, check, sweep, fence, over };

  void decide(Nanoseconds now);
  void stop_next_resource(Nanoseconds now);
  void check_resource(Nanoseconds now);
  void end_round(Nanoseconds now);
  void on_stop_ended(const StepEnd& end, Nanoseconds now);
  void on_check_ended(const StepEnd& end, Nanoseconds now);
  void skip_failed_resource();
  void give_up(const std::string& why);
  void run(PackageStep step, Nanoseconds limit);
  // Returns false if the current resource is not a systemd unit.
  bool kill_current_unit();

  Will will_;
  std::vector<std::string> environment_;
  Nanoseconds planned_kill_at_;
  Nanoseconds kill_at_;
  Phase phase_ = Phase::stop;
  std::size_t current_ = 0;  // This is an index into the stop commands.
  int failed_rounds_ = 0;
  bool has_round_failed_ = false;
  bool awaits_result_ = false;
  std::map<std::size_t, std::string> last_errors_;  // The key is the index of a stop command.
  Nanoseconds resume_at_{};
  Nanoseconds phase_until_{};  // A check or a sweep ends at this time.
  std::string error_;
  std::deque<ProcessAction::Any> actions_;
};

}  // namespace dexlock
