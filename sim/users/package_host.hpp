// A host that runs a failover package. Its guard is the shipped GuardMachine with a real lease. Its
// supervisor uses the shipped PackageMachine, Outlook and EmergencyStop, and exchanges the real
// messages with the guard. Supervisors are killed, paused and disconnected independently of guards.
// Operators change their requests, take the package down by hand and edit its file.
//
// package_host.cpp has the supervisor, package_guard.cpp the guard's driver and the checker
// "guard", and package_wishes.cpp the operators.
//
// Threads: none.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "failover/rules/emergency_stop.hpp"
#include "failover/rules/guard_machine.hpp"
#include "failover/rules/outlook.hpp"
#include "failover/rules/package_machine.hpp"
#include "sim/users/lease_holder.hpp"
#include "sim/users/package_board.hpp"
#include "sim/users/package_processes.hpp"

namespace dexlock::sim {

class PackageHost : public LeaseHolder {
 public:
  PackageHost(Host& host, PackageBoard& board);

 protected:
  void on_granted() override;
  void on_refused(const Error& error) override;
  void on_lost(const std::string& why) override;
  void on_released() override;
  void on_process_lost() override;
  void on_orphaned(bool) override {}  // A package outlives its guard.

  [[nodiscard]] Nanoseconds work_limit() const override { return ladder().gone_by - kAtOnce; }
  void guard() override;
  [[nodiscard]] std::optional<Nanoseconds> guard_timer() const override;
  void on_own_timer() override;
  [[nodiscard]] std::optional<Nanoseconds> own_timer() const override;
  void on_rebooted() override;
  void on_healed() override;
  [[nodiscard]] std::string state_text() const override;

 private:
  [[nodiscard]] bool takes_turns() const override { return false; }

  struct Guard {
    GuardMachine machine;
    Nanoseconds wake_at{};                          // This is a boot time.
    std::deque<std::function<void()>> callbacks{};  // These come from the lease.
    bool is_acquiring = false;
    Nanoseconds watchdog_time{};
  };

  struct Supervisor {
    PackageMachine machine;
    Outlook outlook;
    Nanoseconds began{};
    Nanoseconds granted{};
    HeldLease lease{};
    std::deque<Words> inbox{};
    std::deque<Words> outbox{};  // The guard receives these once the supervisor is not paused.
    Nanoseconds paused_until{};
    Nanoseconds alive_at{};  // The next "alive" message is due.
    std::optional<Nanoseconds> seek_at{};
    std::optional<Nanoseconds> killed_at{};
    std::optional<Nanoseconds> wish_at{};
    // The guard is working on the first of these requests, which together carry out `act`.
    std::deque<Words> requests{};
    Act act{};
    std::optional<EmergencyStop> emergency{};  // The supervisor does nothing else meanwhile.
    std::optional<PackageViews> look{};        // It is reading the state of the other hosts.
    Nanoseconds look_begun{};
    Nanoseconds look_at{};  // The read ends, or the next one begins.
    Nanoseconds seen{};     // The latest complete read began then.
  };

  // The supervisor.
  void begin_supervisor();
  void kill_supervisor();
  void read_package_file();
  void run_supervisor();
  [[nodiscard]] std::optional<Nanoseconds> supervisor_timer() const;
  [[nodiscard]] std::optional<Nanoseconds> guard_overdue_at() const;
  void replace_guard();
  void continue_emergency_stop();
  void connect_to_guard();
  void send(Words words);
  void receive(const Words& words);
  void on_reply(const Words& words);
  void on_stopped(bool succeeded);
  void obey(const PackageMachine::Acts& acts);
  void begin_requests(Act act);
  [[nodiscard]] Words run_request(const std::string& mode, const std::vector<PackageStep>& steps);
  [[nodiscard]] PackageStep step_for(const std::string& resource, const std::string& verb) const;
  [[nodiscard]] Will will() const;
  void follow_wishes();
  void report();
  void begin_look();
  void end_look();
  void leave_once_served();

  // Operators.
  void change_wish();
  void ask_whether_stopped() const;

  // The guard.
  void start_guard();
  void run_guard();
  [[nodiscard]] std::optional<Nanoseconds> guard_wake_time() const;
  [[nodiscard]] GuardReading take_reading() const;
  void deliver(const Words& words);
  void disconnect();
  void perform_actions();
  void perform(const GuardAction::Acquire& action);
  void perform(GuardAction::CancelAcquire);
  void perform(GuardAction::Release);
  void perform(GuardAction::DropLease);
  void perform(GuardAction::ReportLoss);
  void perform(const GuardAction::OpenWatchdog& action);
  void perform(GuardAction::FeedWatchdog);
  void perform(GuardAction::DisarmWatchdog);
  void perform(const ProcessAction::Any& action);
  void perform(GuardAction::AbortCommand) { processes_->abort_command(); }
  void perform(const GuardAction::Send& action);
  void perform(GuardAction::Disconnect);
  void perform(const GuardAction::Log& action) const { note("logs: " + action.line); }
  void update_work();
  void check_unattended();
  void report_fault(const std::string& text);

  [[nodiscard]] bool has_fence() const { return host_.index() % 3 == 0; }
  // Returns a random duration of up to the lease divided by `divisor`.
  [[nodiscard]] Nanoseconds share(std::int64_t divisor) const;
  // Returns how long a supervisor stays away. A few outlast everything that a guard waits for.
  [[nodiscard]] Nanoseconds draw_absence() const;

  PackageBoard& board_;
  std::optional<PackageProcesses> processes_;
  std::optional<Guard> guard_;
  std::optional<Supervisor> supervisor_;
  std::optional<Nanoseconds> supervisor_at_;  // The next supervisor starts then.
  bool is_connected_ = false;
  std::uint64_t last_request_ = 0;
  bool leaves_ = false;

  std::vector<PackageStep> file_;  // These are the stop commands of the current configuration.
  // These two are in the package's state directory, and outlive a supervisor.
  std::vector<PackageStep> stops_;
  bool has_guard_trace_ = false;

  // The checker "guard" uses these.
  std::uint64_t known_stalls_ = 0;
  Nanoseconds impaired_at_{};  // The guard was last paused or killed at this boot time.
  Nanoseconds attended_at_{};  // The guard last had a supervisor, or was paused, at this true time.
};

}  // namespace dexlock::sim
