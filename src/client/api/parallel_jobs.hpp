// Keeps the parallel jobs of one script apart. They have one owner, and so one state and one ID on
// the servers. A second file says which of them has the hold, by the rules in job_claim.hpp.
//
// Invariants:  a job's claim is saved before it requests the lock, during the owner's turn.
// Threads:     one at a time.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/host/job_claim.hpp"
#include "client/host/owner.hpp"
#include "client/host/owner_state.hpp"
#include "dexlock/error.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {

// The work under a hold that was lost may still be stopping, unless the owner has queued since.
[[nodiscard]] bool may_have_work(const Saved& saved);

// This is what one call finds. An owner with a name has no jobs, so its calls share its hold.
class ParallelJobs {
 public:
  ParallelJobs(const OwnerState& state, const OwnerIdentity& owner);

  // Waits for the owner's turn. A rival does not take it, so that it cannot delay a renewal.
  [[nodiscard]] static Result<ParallelJobs> take_turn(OwnerState& state, const OwnerIdentity& owner,
                                                      std::chrono::milliseconds limit);

  // Returns true if another job has the hold. The call must then leave the owner's state alone.
  [[nodiscard]] bool is_rival() const;
  // Returns true if the caller may end or use the hold, if there is any. Another job's hold stays
  // even after it has expired, so that the loss is reported to that job.
  [[nodiscard]] bool may_release() const { return shares_hold_ || !(is_in_force_ || has_token()); }
  // Returns "held by ...", for a rival.
  [[nodiscard]] std::string holder_text() const;
  // Returns true if the caller's lease has expired, and another job has requested the lock since.
  [[nodiscard]] bool has_lapsed() const { return has_lapsed_; }

  // A job calls this before it acquires or renews the lock. It must not be a rival.
  [[nodiscard]] Result<void> claim(const OwnerState& state);
  // Returns the outcome of get-lock for a rival, or for a job whose lease has lapsed.
  [[nodiscard]] GetOutcome refuse(const OwnerState& state, Remarks& remarks) const;
  // This replaces the release for a job that may not release the lock.
  void keep_hold(const OwnerState& state, Remarks& remarks) const;
  // A job calls this after a release.
  void leave(const OwnerState& state);

 private:
  [[nodiscard]] bool has_token() const { return saved_.token.value != 0; }
  void forget_lapse(const OwnerState& state) const;
  [[nodiscard]] Result<void> save(const OwnerState& state) const;

  CallPath call_;
  pid_t script_{};
  bool is_named_ = false;
  Saved saved_;
  std::optional<JobClaim> claim_;
  JobClaim surviving_;            // This is claim_ without the subshells that have exited.
  std::vector<JobClaim> lapsed_;  // These other jobs have not yet been notified of their loss.
  bool is_in_force_ = false;
  bool shares_hold_ = true;
  bool has_lapsed_ = false;
};

}  // namespace dexlock
