// The command that runs under a lock: a process group of its own, with the terminal if its guardian
// had it, and all that has come of it, whatever group or session that has moved to.
//
// Invariants:  nothing gets a signal before the command was started nor after all was seen ended;
//              if the guardian dies, the sentinel kills all of it; if the sentinel dies, the kernel
//              kills the command, and the guardian the rest.
// Threads:     one.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "cli/run/rules/guardian_machine.hpp"
#include "cli/run/sentinel.hpp"
#include "dexlock/error.hpp"
#include "os/process/process_tree.hpp"

namespace dexlock {

class GuardedProcess {
 public:
  // Why it could not be run: an errno; ETIME: the deadline was over; ECHILD: the sentinel is dead.
  struct NotRun {
    int error = 0;
  };

  // The first of the program's settings tells it from all other commands. `deadline`: as
  // Sentinel::set_deadline().
  [[nodiscard]] static std::expected<GuardedProcess, NotRun> start(Sentinel& sentinel,
                                                                   const Sentinel::Program& program,
                                                                   Instant deadline);

  // As Sentinel::set_deadline().
  void set_deadline(Instant deadline) { sentinel_.set_deadline(deadline); }

  // To the command and all that has come of it.
  void signal_all(int signal);
  void signal_command(int signal);
  void signal_workers(int signal) const;

  // A stopped sentinel guards nothing and tells nothing.
  void keep_guarded() const { sentinel_.go_on(); }

  // Reads the sentinel's messages, and returns the state of the command.
  [[nodiscard]] ProgramReport take_report();
  // Sending a signal also reads those messages, so check this before waiting for news_fd().
  [[nodiscard]] bool has_new_report() const { return has_new_report_; }
  [[nodiscard]] bool ended() const { return report_.has_ended; }
  // This is readable when the sentinel has sent a message.
  [[nodiscard]] int news_fd() const { return sentinel_.fd(); }

  // This may miss some of the command's processes while it finds others.
  [[nodiscard]] std::vector<ProcessStat> survivors() const;
  // Returns the command's processes that have not started a session of their own.
  [[nodiscard]] std::vector<ProcessStat> workers() const;

  // Returns false only if a complete search has found none of its processes.
  [[nodiscard]] bool anything_left(bool only_workers);

  // The terminal follows the command, where the guardian was in its foreground.
  void give_terminal() const;
  void take_terminal() const;

 private:
  GuardedProcess(Sentinel& sentinel, const Sentinel::Program& program, pid_t pid, bool foreground)
      : sentinel_(sentinel),
        group_(program.group),
        pid_(pid),
        foreground_(foreground),
        mark_(program.settings.front()) {}

  // Reads the sentinel's messages. Returns true once the command has ended.
  bool reap();
  [[nodiscard]] std::vector<ProcessStat> all() const;
  [[nodiscard]] bool has_workers() const;

  Sentinel& sentinel_;
  const Cgroup* group_;
  pid_t pid_;
  bool foreground_;
  std::string mark_;
  ProgramReport report_;
  bool has_new_report_ = false;
  bool has_reported_read_failure_ = false;
};

}  // namespace dexlock
