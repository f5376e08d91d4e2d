// A simulated user of the client: a program or a script on one host. A user calls only shipped
// code. This base tracks the work that it does under a lock. Scripts are assumed to stop that work
// in time. RunUser and PackageHost leave that to the shipped logic of `run` and of failover.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "sim/runtime/process.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

// Most scenarios have only this lock.
inline constexpr const char* kLockName = "lock";

class User {
 public:
  explicit User(Host& host);
  User(const User&) = delete;
  User& operator=(const User&) = delete;
  virtual ~User() = default;

  void start() { rearm(); }
  // Pauses the user and its process, and also its work unless `work_goes_on`.
  void pause(bool work_goes_on);
  void resume();
  void kill();
  void heal();
  // A resting user gives up what it holds or has requested, and waits for heal().
  [[nodiscard]] virtual bool can_rest() const { return false; }
  virtual void begin_rest() {}

  [[nodiscard]] bool is_paused() const { return is_paused_; }
  // Returns true if the user has been served since the faults stopped.
  [[nodiscard]] virtual bool is_satisfied() const { return satisfied_; }
  [[nodiscard]] std::string describe() const;

 protected:
  using Tokens = std::map<std::string, std::uint64_t>;
  static constexpr Nanoseconds kAtOnce = std::chrono::microseconds(1);

  // Returns the true time at which on_own_timer() is due. It is not called during a pause.
  [[nodiscard]] virtual std::optional<Nanoseconds> own_timer() const = 0;
  virtual void on_own_timer() = 0;
  // The adopted process has ended, and the user had not called exit_process().
  virtual void on_killed() = 0;
  virtual void on_rebooted() {}
  virtual void on_healed() {}
  // Ends the work if its time is over. This is also called while the user is paused.
  virtual void guard();
  // Returns the true time at which guard() is due.
  [[nodiscard]] virtual std::optional<Nanoseconds> guard_timer() const;
  // This is called before on_killed(), and decides what happens to the work.
  virtual void on_orphaned(bool work_goes_on);
  // Brings the deadline in `work_` up to date.
  virtual void track_lease() {}
  // Returns the locks that the client reports as held, whether or not there is work.
  [[nodiscard]] virtual Tokens believed() const { return {}; }
  [[nodiscard]] virtual std::string state_text() const = 0;

  // Makes `process` the one that kill() and pause() affect.
  void adopt(std::shared_ptr<Process> process);
  void exit_process();
  // Call this after every change that affects own_timer() or the work.
  void rearm();

  // Draws the mode and the timeouts, and lets the checkers of these locks see this user.
  void use_locks(const std::vector<std::string>& names);
  // Notes the highest tokens that were reported before a request.
  void note_request();
  // Checks the token of a grant that the API has reported.
  void check_grant(const std::string& name, std::uint64_t token);
  // Reports an error that no fault in the scenario explains.
  void check_error(const Error& error);
  void check_holds();
  void begin_work(Tokens tokens);
  void end_work();

  [[nodiscard]] bool is_stalled() const { return is_paused_ || host_.is_suspended(); }
  [[nodiscard]] bool chance(std::uint32_t per_million) const {
    return happens(sim_.random, per_million);
  }
  // Returns a true time between now and `longest` from now.
  [[nodiscard]] Nanoseconds within(Nanoseconds longest) const {
    return sim_.now() + between(sim_.random, kAtOnce, longest);
  }
  void note(const std::string& text) const;

  struct Work {
    bool on = false;
    bool frozen = false;
    Tokens tokens;
    Instant start;        // The lease counts from here.
    Nanoseconds limit{};  // The guard stops the work this long after `start`.
  };

  Simulation& sim_;
  Host& host_;
  const std::size_t number_;
  const std::string name_;
  std::shared_ptr<Process> process_;
  std::vector<std::string> names_;
  Sharing sharing_;
  Terms terms_;
  Work work_;
  bool satisfied_ = false;
  std::uint64_t stalls_ = 0;   // This counts pauses and suspends.
  std::uint64_t freezes_ = 0;  // This counts those that have also stopped the work.

 private:
  [[nodiscard]] Hold hold_with(std::uint64_t token) const;
  [[nodiscard]] std::optional<Hold> hold_of(const std::string& name) const;
  void on_host_change(Host::Change change);
  void on_timer();
  void thaw();

  bool is_paused_ = false;
  std::shared_ptr<Process> paused_process_;
  std::map<std::string, FencingToken> floors_;
  Wakeup timer_;
};

}  // namespace dexlock::sim
