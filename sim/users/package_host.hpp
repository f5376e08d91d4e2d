// A host that keeps a failover package under the lock: the production PackageMachine as its
// supervisor with its production Outlook, a lease and the stop at the end of the lease as its
// guard. Supervisors are killed apart from guards, looks and stops go wrong, operators change their
// minds, take the package down by hand and edit its file.
//
// Threads: none.
#pragma once

#include "failover/rules/outlook.hpp"
#include "failover/rules/package_machine.hpp"
#include "sim/users/lease_holder.hpp"
#include "sim/users/package_board.hpp"
#include "sim/users/package_parts.hpp"

namespace dexlock::sim {

class PackageHost : public LeaseHolder {
 public:
  PackageHost(Host& host, PackageBoard& board);

 protected:
  void on_granted() override;
  void on_refused(const Error&) override { on_released(); }
  void on_lost(const std::string& why) override;
  void on_released() override;

  [[nodiscard]] Nanoseconds work_limit() const override { return ladder().kill_at; }
  void on_own_timer() override;
  [[nodiscard]] std::optional<Nanoseconds> own_timer() const override;
  void on_process_lost() override;
  void on_rebooted() override;
  void on_healed() override;
  void on_work_stopped() override;
  [[nodiscard]] std::string state_text() const override;

 private:
  enum class Aim { idle, waiting, holding, will, releasing, done };

  // The supervisor.
  void begin_supervisor();
  void kill_supervisor();
  void obey(const PackageMachine::Acts& acts);
  void begin(Act act);
  void finish(Act act);
  void answer_look();
  void answer_stop(bool done);
  void follow_wishes();
  void report();
  void begin_look();
  void end_look();
  void leave_once_served();

  // Operators.
  void change_wish();
  void ask_whether_stopped() const;

  // The guard.
  void seek();
  void begin_release();
  void seek_soon();
  void begin_will(const std::string& why);
  void end_will();
  void guard_timers();
  // Returns true once the lease is so old that the work has to be asked to stop.
  [[nodiscard]] bool must_stop() const;
  // Draws the time at which work that is asked to stop now will have ended.
  [[nodiscard]] Nanoseconds stop_end() const;

  [[nodiscard]] Nanoseconds share(std::int64_t of) const;  // of the lease, at random
  [[nodiscard]] bool goes_wrong() const;

  PackageBoard& board_;
  std::uint64_t token_ = 0;
  Aim aim_ = Aim::idle;
  std::optional<PackageMachine> machine_;
  std::optional<Outlook> outlook_;
  bool leave_ = false;
  PackageParts parts_;
  Nanoseconds began_{};               // its supervisor
  Nanoseconds granted_{};             // the lock
  std::optional<PackageViews> look_;  // at the other hosts, under way
  Nanoseconds look_begun_{};
  Nanoseconds seen_{};        // when the last one that has ended was begun
  Nanoseconds look_at_{};     // it ends, or the next one begins
  std::optional<Act> doing_;  // what the guard runs for the supervisor
  Nanoseconds done_at_{};
  std::optional<Nanoseconds> supervisor_at_;  // it is started again
  std::optional<Nanoseconds> kill_at_;        // it is killed
  std::optional<Nanoseconds> wish_at_;
  std::optional<Nanoseconds> seek_at_;
  Nanoseconds alone_until_{};  // the guard waits for a supervisor
  Nanoseconds will_until_{};

  bool told_to_release_ = false;
  bool emergency_ = false;  // the guard was killed: the supervisor stops the package
};

}  // namespace dexlock::sim
