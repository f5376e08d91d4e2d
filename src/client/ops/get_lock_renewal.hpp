// The renewal of a get-lock call whose owner holds the lock. It also raises the times of the hold
// if the caller asks for longer ones.
//
// Threads: the event loop's. The call must outlive this object.
#pragma once

#include <chrono>
#include <string>

#include "client/engine/lock_driver.hpp"
#include "client/ops/get_lock_call.hpp"

namespace dexlock {

class GetLockRenewal {
 public:
  GetLockRenewal(GetLockCall& call, Instant began);

  // Returns how long the lease allows this call to last.
  [[nodiscard]] std::chrono::milliseconds time_to_renew() const;
  [[nodiscard]] TimeLimit limit() const;
  // Returns how long the call waits for servers that time out.
  [[nodiscard]] std::chrono::milliseconds time_despite_timeouts() const;

  // Fails if the owner holds the lock in another mode than it asks for.
  [[nodiscard]] Result<void> check_mode() const;
  [[nodiscard]] GetLockStep begin(LockDriver& driver);
  [[nodiscard]] GetLockStep on_event(LockDriver& driver, const Event& event);
  [[nodiscard]] bool is_lengthening() const { return phase_ == Phase::lengthening; }

  // Gives the call a reason to fail if its longer times have not been stored.
  void check_terms();
  // Returns true if the cause of a failed renewal should be saved for the following calls.
  [[nodiscard]] bool should_save_failure() const;

 private:
  enum class Phase {
    renewing_first,  // A monitor renews its lease before it asks for longer times.
    lengthening,     // The longer times are being stored.
    renewing,        // The times are long enough, so only a heartbeat is needed.
  };

  [[nodiscard]] Terms asked_terms() const;
  [[nodiscard]] Nanoseconds left_at(Instant at) const;
  [[nodiscard]] GetLockStep lengthen(LockDriver& driver);

  GetLockCall& call_;
  Instant began_;
  Phase phase_ = Phase::renewing;
  std::string refusal_;  // This says why the longer times cannot be stored.
};

}  // namespace dexlock
