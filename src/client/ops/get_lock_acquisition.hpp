// The single try of a get-lock call whose owner does not hold the lock.
//
// Invariants:  a caller with a delay proposes nothing before end_delay().
// Threads:     the event loop's. The arguments must outlive this object.
#pragma once

#include <optional>

#include "client/engine/lock_driver.hpp"
#include "client/ops/get_lock_call.hpp"

namespace dexlock {

class GetLockAcquisition {
 public:
  enum class Phase {
    probing,     // A caller with a delay reads the lock, and keeps its place in the queue.
    delaying,    // The lock is available, but callers with a shorter delay go first.
    requesting,  // The caller asks for a grant.
  };

  GetLockAcquisition(GetLockCall& call, LockDriver& driver);

  [[nodiscard]] Phase phase() const { return phase_; }
  // Starts or repeats the probe or the request.
  void attempt();
  void end_delay();
  [[nodiscard]] GetLockStep on_event(const Event& event);

  // Witnesses are slower servers whose replies would prove that the holder is dead. The call waits
  // briefly for them, and then makes one more attempt.
  [[nodiscard]] bool have_witnesses_connected() const;
  void attempt_with_witnesses();

  // Returns the record of a refusal if the servers should be asked whether its holders are alive.
  [[nodiscard]] const Record* record_to_check() const;
  void report_dead_holder();

  // Returns the change that removes a grant whose outcome is unknown, if this call has to do that.
  [[nodiscard]] std::optional<Alter> withdrawal() const;

 private:
  enum class Witnesses { unneeded, awaited, consulted };

  [[nodiscard]] GetLockStep on_granted();
  [[nodiscard]] GetLockStep on_busy(const Busy& busy);

  GetLockCall& call_;
  LockDriver& driver_;
  Phase phase_;
  Witnesses witnesses_ = Witnesses::unneeded;
  std::optional<Busy> busy_;              // The latest attempt has ended with this.
  std::optional<Instant> last_observed_;  // An earlier call on this host saw a holder change then.
};

}  // namespace dexlock
