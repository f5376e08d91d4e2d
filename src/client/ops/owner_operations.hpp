// The operations of get-lock, release-lock, handover and init-lock. Each runs in a short process on
// behalf of an owner, whose state is saved between the calls.
//
// Invariants:  the owner's state is saved before a request is sent.
// Threads:     the event loop's. The engine must have the option `may_block`. The arguments must
//              outlive the operation, and the caller must have the owner's turn.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/engine/async_operation.hpp"
#include "client/engine/engine.hpp"
#include "client/host/owner.hpp"
#include "client/host/owner_state.hpp"
#include "client/ops/reported_lease.hpp"
#include "dexlock/maintenance.hpp"
#include "dexlock/one_shot.hpp"
#include "protocol/lease/lease_deadline.hpp"

namespace dexlock {

// The limit of release-lock, and the shortest default limit of get-lock.
inline constexpr std::chrono::milliseconds kShortestCall{5'000};
inline constexpr std::chrono::milliseconds kHandOverLimit{10'000};

inline constexpr const char* kNameTheOwner =
    "Pass get-lock and release-lock the same --owner NAME, or set DEXLOCK_OWNER for both";

struct OwnedLock {
  std::string name;
  OwnerIdentity owner;
  std::string who;  // See who_text().
  OwnerState state;
  Saved saved{};                 // The operation loads this.
  std::vector<Holder> rivals{};  // get-lock sets this if it finds the lock held.
  bool is_new = false;           // The owner has not called before, although it has a state file.
  bool has_dead_rival = false;   // get-lock sets this if it has warned of a dead holder.
  bool is_left_alone = false;    // init-lock must not release the hold of another job.
  std::optional<ReportedLease> reported{};  // get-lock sets this if it succeeds.

  void load(Runtime& runtime) {
    auto found = state.load();
    saved = found ? std::move(*found) : Saved{.client = runtime.new_client_id()};
  }
  [[nodiscard]] bool is_held_at(Instant now) const {
    return saved.token.value != 0 && LeaseDeadline(saved.start, saved.lease).holds(now);
  }
};

// Returns the state of an owner that holds nothing, whatever the lock servers still list.
[[nodiscard]] Saved given_up(Saved saved);

// Returns the lease and the stop timeout that an owner with a hold may rely on.
[[nodiscard]] Terms terms_in_force(const Saved& saved);
// Returns the error for a hold whose times could not be raised to `asked`, because of `cause`.
[[nodiscard]] std::string not_lengthened_text(const Saved& saved, const Terms& asked,
                                              const std::string& cause);
inline constexpr const char* kNoRoomForTerms =
    "the lock's record is full, or a newer version of dex-lock has written it";

// Returns how long a get-lock call may take.
[[nodiscard]] std::chrono::milliseconds get_lock_limit(const OneShotOptions& options);

// `is_monitor` is for back-to-work. Even the patience that it has chosen grows on slow servers. If
// its longer times are refused, the call still renews the lease, because the monitor keeps calling
// while it stops the package, and then releases the lock.
[[nodiscard]] OperationHandle start_get_lock(Engine& engine, OwnedLock& lock,
                                             const OneShotOptions& options, Remarks& remarks,
                                             Completion<GetOutcome> done, bool is_monitor = false);
[[nodiscard]] OperationHandle start_release_lock(Engine& engine, OwnedLock& lock, Remarks& remarks,
                                                 Completion<void> done);
// `to` names a waiter. Without it, the lock goes to the next one.
[[nodiscard]] OperationHandle start_handover(Engine& engine, OwnedLock& lock,
                                             std::optional<std::string> to,
                                             Completion<ChangeOutcome> done);
// Releases what the owner may still hold, and waits until every server has responded or failed.
// That forms the group if there is none.
[[nodiscard]] OperationHandle start_init_lock(Engine& engine, OwnedLock& lock, Remarks& remarks,
                                              Completion<void> done);

}  // namespace dexlock
