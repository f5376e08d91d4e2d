// Moves one lock to other lock servers, one step of protocol/record/migration.hpp at a time.
//
// Threads: each call blocks in Runtime::run_until(), so the event loop must not make it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/admin/migration_side.hpp"
#include "dexlock/maintenance.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {

inline constexpr std::string_view kClosedDestination =
    "the new lock servers still refuse new lock names after an earlier migrate --all | move all "
    "locks with --all, which reopens them | if the old servers do not support --all, stop all "
    "clients, run dex-lock migrate --give-up with the new configuration, and move each lock by "
    "name";

// No other group can prove that a lock has left the group to which it was moved.
inline constexpr std::string_view kReturnAdvice =
    "a lock can only return from the group that it was moved to, so move it back the way it came";

// The parts of one `migrate` command that all of its locks share.
struct MigrationRun {
  const MigrationOptions& options;
  Remarks& remarks;
  MigrationSide from;
  MigrationSide to;
  bool has_warned_of_schedules = false;

  // Connects to both groups, and fails if they are the same.
  [[nodiscard]] Result<Migration> identify();
  // Brings the new group to the epoch `least`, unless it has reached it.
  [[nodiscard]] Result<void> raise_tokens(Epoch least);
  [[nodiscard]] bool is_destination_closed() const;
};

class LockMove {
 public:
  LockMove(MigrationRun& run, std::string name);

  [[nodiscard]] Result<ChangeOutcome> move();
  // Returns true if the lock had once moved away from the new servers.
  [[nodiscard]] bool is_returning() const { return is_returning_; }
  // Returns true if move() found any state on the old servers.
  [[nodiscard]] bool was_used() const;

  // The remaining methods serve a move of all locks.

  // Fails if the lock cannot be kept closed on the new servers. It changes nothing.
  [[nodiscard]] Result<void> check();
  // Closes the lock on the new servers until it has moved. Returns false if there is nothing to
  // move, because the lock is in a third group.
  [[nodiscard]] Result<bool> begin();
  // Returns true if begin() found a holder on the old servers.
  [[nodiscard]] bool is_held() const { return !source_.is_free(); }
  // Freezes the lock on the old servers before its move begins, and waits until it has no holder.
  [[nodiscard]] Result<void> pause();
  // Undoes pause(), unless the move has begun since.
  [[nodiscard]] Result<void> unpause();

 private:
  [[nodiscard]] Result<void> read_both();
  [[nodiscard]] bool is_done() const;
  [[nodiscard]] std::optional<ChangeOutcome> obstacle() const;
  [[nodiscard]] Result<void> check_destination() const;
  [[nodiscard]] Change trial_arrival() const;
  [[nodiscard]] MigrationSide::Step arrival();
  [[nodiscard]] Result<ChangeOutcome> take_steps();
  [[nodiscard]] Result<Record> drained(MigrationSide& side, const MigrationSide::Step& hold);
  void warn(std::string text);

  MigrationRun& run_;
  std::string name_;
  Migration migration_;
  Record source_;
  Record target_;
  std::optional<ChangeOutcome> stopped_;  // This says why drained() has given up.
  bool is_returning_ = false;
  bool is_copy_outdated_ = false;
};

}  // namespace dexlock
