// Watches the command while the lease runs, and takes it down the ladder when the lease ends.
//
// Invariants:  nothing it does on the way waits for anybody.
// Threads:     one.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "cli/run/caught_signals.hpp"
#include "cli/run/deadline_file.hpp"
#include "cli/run/guarded_process.hpp"
#include "cli/run/hook.hpp"
#include "cli/run/run_options.hpp"
#include "cli/run/wanted_news.hpp"
#include "dexlock/lease.hpp"
#include "os/platform/events.hpp"
#include "os/process/pause_meter.hpp"
#include "os/process/watchdog.hpp"

namespace dexlock {

class Guardian {
 public:
  // What it watches with. All must live as long as this.
  struct Watched {
    const RunOptions& options;
    Lease& lease;
    const CaughtSignals& signals;
    const DeadlineFile& deadline_file;
    const WantedNews& wanted;
    std::vector<std::string> settings;  // for hooks: NAME=VALUE
  };
  // `limit`: how long it may run; none: as long as it likes. `watchdog`: armed, or none.
  Guardian(const Watched& watched, GuardedProcess& process,
           std::optional<std::chrono::milliseconds> limit, const Watchdog* watchdog);

  // Returns when the command has ended and, if the lock was lost, all that has come of it.
  void watch();

  // A command that ended when its time was over may have worked too long.
  [[nodiscard]] bool lost() const;
  [[nodiscard]] bool late() const { return ended_at_ > ladder_.gone_by; }
  // It was stopped because its own time was over.
  [[nodiscard]] bool ran_too_long() const { return too_long_ && !replaced_by_; }
  // It was stopped for somebody newer: whom.
  [[nodiscard]] std::optional<std::string> replaced_by() const {
    return too_long_ ? replaced_by_ : std::nullopt;
  }
  // `run` was given a signal that ends a process; the last one.
  [[nodiscard]] std::optional<int> told_to_end() const { return told_to_end_; }

 private:
  using nanoseconds = std::chrono::nanoseconds;

  [[nodiscard]] bool finished() const;
  [[nodiscard]] bool ended_late() const;
  [[nodiscard]] nanoseconds elapsed() const;
  [[nodiscard]] nanoseconds age() const;
  void tell_time();
  void warn();
  void hear();
  void limit_time();
  void feed_watchdog() const;
  void step_ladder();
  void wait();
  void pass_signals();
  void stop_with_it();
  void tell_who_refuses();

  const Watched& watched_;
  const RunOptions& options_;
  Lease& lease_;
  GuardedProcess& process_;
  std::optional<nanoseconds> limit_;
  const Watchdog* watchdog_;
  nanoseconds started_at_;  // on the clock that runs through suspend, as the next
  nanoseconds woke_at_;
  std::optional<Hook> degraded_;
  std::optional<Hook> asked_;
  std::optional<Wanted> unheard_;  // of --on-wanted, which may still be busy with the one before
  std::optional<std::string> replaced_by_;
  bool warned_ = false;
  bool too_long_ = false;
  bool all_asked_to_stop_ = false;  // because of --max-run or --replace
  std::optional<int> told_to_end_;
  StopLadder ladder_;
  BootTimer timer_;
  PauseMeter pauses_;
  bool stopping_ = false;
  nanoseconds stopping_from_{};  // so far into the lease
  nanoseconds stopping_at_{};    // on the clock that runs through suspend
  nanoseconds ended_at_{};
};

}  // namespace dexlock
