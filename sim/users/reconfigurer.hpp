// An operator who runs `dex-lock reconfigure` again and again. Some runs are killed or paused at a
// chosen step, and some lose their new servers just after the change was decided.
//
// Threads: none.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "dexlock/reconfigure.hpp"
#include "sim/users/fleet.hpp"
#include "sim/users/user.hpp"

namespace dexlock::sim {

// Runs the shipped command in the body of `process`. The list `from` becomes --from if `names_from`
// is set, and is otherwise the list that the user usually has.
[[nodiscard]] Result<Reconfigured> run_reconfigure(Process& process, const Fleet::Servers& from,
                                                   const Fleet::Servers& to, bool names_from);

class Reconfigurer final : public User {
 public:
  using Announce = std::function<void(const Fleet::Servers&)>;

  // `announce` receives the new list after each successful run.
  Reconfigurer(Host& host, Fleet& fleet, Announce announce);

  bool is_satisfied() const override { return !process_; }

 private:
  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { end_run(false); }
  std::string state_text() const override { return process_ ? "in reconfigure" : "idle"; }

  void plan_mishap(Process& process);
  void plan_late_follower(Process& process);
  void stop_joining_servers();
  void run_command(Process& process);
  void end_run(bool has_succeeded);

  Fleet& fleet_;
  Announce announce_;
  Fleet::Servers list_;
  Nanoseconds next_run_{};
};

}  // namespace dexlock::sim
