// Acquires leases from a given engine. The public functions use the shared engine of the process,
// and the simulator uses engines of its own.
//
// Threads: any, except where noted. Completions are called from the event loop.
#pragma once

#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "client/engine/engine_handle.hpp"
#include "client/ops/lock_request.hpp"
#include "client/ops/reserve_rules.hpp"
#include "client/ops/several_locks.hpp"
#include "dexlock/job.hpp"
#include "dexlock/reservation.hpp"

namespace dexlock {

// This is what the host knows about each lock of a call, or why that lock is refused.
using PreparedLocks = std::map<std::string, Result<LeasePreparation>>;

// The caller has validated all options and names. Every function reads host state on the calling
// thread, so that no request waits behind a hung write on the file thread.
struct LeaseSource {
  std::shared_ptr<EngineHandle> engine;
  std::shared_ptr<const LeaseContext> context;

  [[nodiscard]] Result<LeasePointer> acquire(LeaseOptions options, JobOptions job,
                                             const std::stop_token& stop) const;
  void start_acquire(LeaseOptions options, JobOptions job, const std::stop_token& stop,
                     Completion<LeasePointer> done) const;

  // `names` includes `options.name`, whose token is the token of the set.
  void start_acquire_all(LeaseOptions options, std::vector<std::string> names, std::stop_token stop,
                         Completion<LeasePointer> done) const;
  void start_acquire_any(LeaseOptions options, std::vector<std::string> names, std::stop_token stop,
                         Completion<LeasePointer> done) const;

  void start_reserve(ReserveOptions options, std::stop_token stop, Completion<LockReservation> done,
                     ReserveRules rules = {}) const;

  // Each client has its own order, so that clients which start together ask for different locks.
  [[nodiscard]] std::vector<std::string> shuffled(std::vector<std::string> names) const;
  // Only the event loop may use the contents of the result.
  [[nodiscard]] std::shared_ptr<PreparedLocks> prepare_locks(
      const std::vector<std::string>& names) const;
  // Returns a function with which the event loop can request any of `known`, any number of times.
  // The client ID of each request ends with `id_suffix`, which may have up to eight characters.
  [[nodiscard]] AcquireOne acquirer(const std::shared_ptr<PreparedLocks>& known,
                                    const std::string& id_suffix = {}) const;
};

// Presents a held set as one lease, which has the token and the value of the member `first`.
[[nodiscard]] LeasePointer lease_of_set(std::shared_ptr<EngineHandle> engine, LeaseSet set,
                                        const std::string& first);

}  // namespace dexlock
