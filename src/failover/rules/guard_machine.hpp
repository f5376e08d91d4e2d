// Makes all decisions of a package's guard. The real guard and the simulator both drive this class.
// docs/internals/guardian.md explains the rules.
//
// A driver passes in each event, and calls advance() whenever it has woken up. After each of these
// calls, it carries out the actions from next() until there is none.
//
// Invariants:  a start command runs only while the lease is valid and no stop is due;
//              the lock is released only on request, or after the package has stopped;
//              a lease keeps the timeouts with which it was requested.
// Threads:     one.      Never does: read a clock, run anything, write a log.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "dexlock/error.hpp"
#include "failover/rules/emergency_stop.hpp"
#include "failover/rules/guard_message.hpp"
#include "failover/rules/process_action.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {

// A supervisor uses these to find the guard and its processes.
struct GuardIdentity {
  std::string mark;
  std::string control_group;
  std::string pid;
};

// The content of the supervisor's "lease" message.
struct GuardSettings {
  std::chrono::milliseconds timeout{};
  std::chrono::milliseconds stop_timeout{};
  std::string lock;
  std::string description;  // The lock's record shows this as the holder's command.
  std::string watchdog;     // This is the device, or empty.
};

// The driver takes a new reading for each call. It reads the clock before the age of the lease, so
// that a pause in between can only make a deadline earlier.
struct GuardReading {
  Nanoseconds now{};  // This is the boot clock.
  Nanoseconds lease_age{};
  bool is_lease_valid = false;
  bool is_supervisor_connected = false;
};

struct GuardAction {
  // Answered by on_acquired() or on_refused(), even after CancelAcquire.
  struct Acquire {
    GuardSettings settings;
  };
  struct CancelAcquire {};
  struct Release {};    // Answered by on_released().
  struct DropLease {};  // Destroys a lease that is no longer valid.
  // Logs why the lease is lost, and sends that reason in a "lost" message.
  struct ReportLoss {};
  // Answered immediately by on_watchdog_opened().
  struct OpenWatchdog {
    std::string device;
    StopLadder ladder;
  };
  struct FeedWatchdog {};
  struct DisarmWatchdog {};
  struct AbortCommand {};  // Kills the running command, whose end is then not reported.
  struct Send {
    Words words;
  };
  struct Disconnect {};
  struct Log {
    std::string line;
  };

  using Any = std::variant<Acquire, CancelAcquire, Release, DropLease, ReportLoss, OpenWatchdog,
                           FeedWatchdog, DisarmWatchdog, ProcessAction::Any, AbortCommand, Send,
                           Disconnect, Log>;
};

class GuardMachine {
 public:
  // A connected supervisor counts as gone after this long without a message.
  static constexpr std::chrono::seconds kSupervisorSilenceLimit{10};
  // The guard checks its state at least this often.
  static constexpr std::chrono::seconds kLongestSleep{1};

  // `settings` apply until a supervisor sends its own.
  GuardMachine(GuardIdentity identity, GuardSettings settings, Nanoseconds now);

  void on_supervisor_connected(Nanoseconds now);
  // Requires at least one word.
  void on_message(const Words& words, const GuardReading& reading);
  void on_waiting(const std::string& why);
  void on_acquired(std::uint64_t token, const GuardReading& reading);
  void on_refused(const Error& error);
  void on_released(const GuardReading& reading);
  // On success, the result is the time after which an unfed watchdog resets the host.
  void on_watchdog_opened(const Result<Nanoseconds>& result, const GuardReading& reading);
  void on_command_ended(const StepEnd& end, Nanoseconds now);
  void on_swept(const SweepResult& result, Nanoseconds now);

  // Checks the lease and the supervisor, and continues the supervisor's commands.
  void advance(const GuardReading& reading);
  [[nodiscard]] std::optional<GuardAction::Any> next(const GuardReading& reading);
  // Returns when advance() is due if no event arrives earlier.
  [[nodiscard]] Nanoseconds wake_time(const GuardReading& reading) const;

  // Returns true if the loss of the lease has to wake up the driver.
  [[nodiscard]] bool watches_lease() const { return has_lease_ && !emergency_; }
  // Returns true if an emergency stop has failed, so that the package may still be running.
  [[nodiscard]] bool has_stop_failed() const { return has_stop_failed_; }
  [[nodiscard]] bool may_exit() const { return may_exit_; }
  [[nodiscard]] const GuardSettings& settings() const { return settings_; }

 private:
  enum class StopCause { lease_lost, no_supervisor, earlier_failure };
  enum class ReleaseCause { requested, emergency_stop };

  // The commands of one "run" message.
  struct Sequence {
    std::string id;
    bool continues_after_failure = false;
    bool needs_lease = false;
    std::vector<PackageStep> steps;
    std::vector<std::string> environment;
    Words reply;
    std::size_t current = 0;
    bool is_running = false;
    std::optional<StepEnd> end{};  // The current command has ended, and advance() has not seen it.
  };
  struct KillRequest {
    std::string id;
    Nanoseconds until{};
  };

  // These return false if the message is malformed or unknown.
  [[nodiscard]] bool handle(const Words& words, const GuardReading& reading);
  [[nodiscard]] bool configure(const Words& words);
  [[nodiscard]] bool begin_sequence(const Words& words);

  void answer_hello(const GuardReading& reading);
  void acquire(const GuardReading& reading);
  void cancel_acquire();
  void release_on_request();
  void release(ReleaseCause cause);
  void drop_lease();
  void feed_watchdog(const GuardReading& reading);
  void disarm_watchdog();

  void check_lease(const GuardReading& reading);
  void check_supervisor(const GuardReading& reading);
  void continue_sequence(const GuardReading& reading);
  void abort_sequence();
  void begin_emergency_stop(StopCause cause, const GuardReading& reading);
  void end_emergency_stop(const GuardReading& reading);

  void send(Words words) { actions_.emplace_back(GuardAction::Send{std::move(words)}); }
  void send_with_lease(Words words, const GuardReading& reading);
  void log(std::string line) { actions_.emplace_back(GuardAction::Log{std::move(line)}); }
  [[nodiscard]] bool holds(const GuardReading& reading) const {
    return has_lease_ && reading.is_lease_valid;
  }

  GuardIdentity identity_;
  GuardSettings settings_;
  Will will_;
  std::deque<GuardAction::Any> actions_;
  bool may_exit_ = false;

  bool awaits_first_supervisor_ = true;
  Nanoseconds last_contact_;
  std::optional<Nanoseconds> alone_since_;

  StopLadder ladder_{};
  bool has_lease_ = false;   // The lease may already be lost.
  std::uint64_t token_ = 0;  // This belongs to the latest lease.
  bool is_acquiring_ = false;
  bool is_acquire_canceled_ = false;
  std::optional<ReleaseCause> releasing_;
  bool acquires_after_release_ = false;
  std::string reported_wait_;
  Nanoseconds reported_lease_start_{};
  std::optional<Nanoseconds> watchdog_time_;  // This is set while the watchdog is armed.

  std::optional<Sequence> sequence_;
  std::optional<KillRequest> kill_request_;
  std::set<std::string> stopped_units_;  // The next "kill" also covers these systemd units.

  std::optional<EmergencyStop> emergency_;
  StopCause stop_cause_{};
  bool has_stop_failed_ = false;
};

}  // namespace dexlock
