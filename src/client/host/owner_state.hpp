// The state of one owner of one lock between its one-shot calls, and the turn that its calls take.
//
// An owner that holds nothing has a file as well, from its first call on, so that later calls know
// it. The file goes when its program has ended, or an hour after the last call for a given name.
//
// Invariants:  a call changes the state only while it has the turn.
// Threads:     one at a time.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>

#include "client/host/host_state.hpp"
#include "client/host/owner.hpp"
#include "client/host/owner_note.hpp"
#include "client/host/owner_turn.hpp"
#include "dexlock/error.hpp"
#include "os/small_file.hpp"
#include "protocol/session/saved.hpp"

namespace dexlock {

// The keys of the owners that a gateway acts for begin with this.
inline constexpr const char* kGatewayOwner = "gateway-";
// Released versions reject an owner's file with more fields, so its jobs have a file next to it.
inline constexpr const char* kJobsFileSuffix = ".jobs";

class OwnerState {
 public:
  // `lock_file`: key_file_name() of the lock; `owner`: OwnerIdentity::key.
  OwnerState(const StatePath& state_dir, const std::string& lock_file, const std::string& owner);

  // Waits until no other call of this owner is under way. store_busy: not in time.
  [[nodiscard]] Result<void> take_turn(std::chrono::milliseconds limit);

  // Removes the files of other owners of this lock that can never call again.
  void remove_stale() const;

  // Returns nothing if no usable state is saved.
  [[nodiscard]] std::optional<Saved> load() const;
  [[nodiscard]] Result<void> save(const Saved& saved) const;
  // The owner holds nothing, and has no place in line. It uses the ID `fresh` from now on.
  void forget(const ClientId& fresh) const;
  void remove() const { file_.remove(); }
  // False: it has never called for this lock.
  [[nodiscard]] bool is_known() const;

  // See parallel_jobs.hpp.
  [[nodiscard]] StatePath jobs_file() const { return file_.with_suffix(kJobsFileSuffix); }

  // Each call is a new process, so it learns from this value that the servers are slow. The value
  // only affects time limits, and is zero if it has been lost.
  [[nodiscard]] std::chrono::milliseconds assumed_delay() const;
  void set_assumed_delay(std::chrono::milliseconds delay) const;

  // The last call of a lease may have too little time to learn why the renewals fail. Earlier calls
  // therefore save the cause, which applies only to the lease that began at `lease_start`.
  [[nodiscard]] std::string renewal_failure(Instant lease_start) const;
  void set_renewal_failure(Instant lease_start, const std::string& cause) const;

  // The owner counts as a standby until this time of the boot clock. Zero means that it does not.
  [[nodiscard]] std::chrono::seconds waits_until() const;
  void set_waits_until(std::chrono::seconds time) const;

 private:
  [[nodiscard]] OwnerNote note(const char* suffix) const;

  StatePath file_;
  std::string whose_;  // stands in the file: a copy under another name is another's
  OwnerTurn::Files turn_files_;
  OwnerTurn turn_;
};

// The calling program, or the given name, as owner of that lock.
[[nodiscard]] Result<OwnerIdentity> find_owner_of(const std::string& lock_file,
                                                  const std::filesystem::path& state_dir,
                                                  const std::optional<std::string>& given);

}  // namespace dexlock
