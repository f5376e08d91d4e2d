// The operating system below one `run`: its sentinel, the main process of a command or hook, and
// their background processes. Nothing here depends on `run` making progress.
//
// A process may take a while to die of SIGKILL. As the manual requires of a real one, it does not
// use that time to outlive the stop timeout.
//
// Threads: none.
#pragma once

#include <optional>
#include <vector>

#include "cli/run/rules/guardian_machine.hpp"
#include "sim/judge/run_judge.hpp"
#include "sim/runtime/host.hpp"

namespace dexlock::sim {

class CommandProcesses {
 public:
  // The caller keeps `lease_start` up to date. A killed process is gone at the lease age `limit`.
  CommandProcesses(Host& host, const Instant& lease_start, Nanoseconds limit);

  // Returns false if the deadline has passed. Without a duration, the program never completes.
  [[nodiscard]] bool start(Instant deadline, std::optional<Nanoseconds> duration, int exit_code);
  void set_deadline(Instant deadline);
  void send_signal(int signal, bool to_all);
  void signal_workers(int signal);
  void continue_all() { is_suspended_ = false; }
  [[nodiscard]] ProgramReport take_report();
  [[nodiscard]] bool has_new_report() const { return has_new_report_; }

  void complete_by(Nanoseconds time);
  void suspend_from_terminal();
  void kill_sentinel();
  void kill_all(bool as_slowly_as_possible);
  void remove_all() { processes_.clear(); }

  // Carries out everything that is due. Do not call this while the processes are frozen.
  void advance();
  // Returns the true time at which advance() is due.
  [[nodiscard]] std::optional<Nanoseconds> next_event() const;

  [[nodiscard]] bool is_empty() const { return processes_.empty(); }
  [[nodiscard]] bool is_main_running() const;
  [[nodiscard]] bool has_workers() const;

  ProgramHistory history;

 private:
  struct Member {
    bool is_main = false;
    Nanoseconds exits_at = Nanoseconds::max();
    Termination status{};
    bool is_cut_short = false;
    bool is_daemon = false;
  };

  void react_to_signal(Member& process, int signal);
  void remove_by(Instant time);
  void run_sentinel();
  void note_exit(const Member& process);

  Host& host_;
  Simulation& sim_;
  const Instant& lease_start_;
  Nanoseconds limit_;
  std::vector<Member> processes_;  // The main process comes last.
  Nanoseconds started_at_{};       // This is a boot time.
  bool is_suspended_ = false;
  bool are_killed_ = false;
  std::optional<Instant> gone_at_;

  Instant deadline_;
  std::optional<Nanoseconds> sentinel_wakes_at_;  // This is a boot time.
  ProgramReport report_;
  bool has_new_report_ = false;
};

}  // namespace dexlock::sim
