// Lets a waiting request take over from a dead holder, even if the request has a limit.
//
// A holder that has provably exited on this host is released immediately. Any other holder may be
// evicted only after the session has watched it for a whole lease. A client that gives up sooner
// and keeps no state between runs, as in a container, would never get that far. The limits of the
// request (`try_once`, `wait` and `waiting_max`) are therefore suspended while the lock servers
// report that the holder has stopped sending heartbeats. They are also suspended while a renewed
// reservation is overdue by this host's clock, until it is renewed or has lapsed.
//
// Invariants:  the servers' report and the wall clock only decide whether to wait. They are never a
//              reason to evict.
// Threads:     the event loop's.
#pragma once

#include "client/ops/dead_holders.hpp"
#include "client/ops/lock_wait.hpp"
#include "client/ops/quiet_holders.hpp"

namespace dexlock {

class Takeover {
 public:
  // `ask` requests the lock again, and `turn_away` ends a request for which the queue has no room.
  Takeover(const LockRequest& request, LockWait& wait, std::function<void()> ask,
           std::function<void(Error)> turn_away)
      : request_(request), wait_(wait), ask_(std::move(ask)), turn_away_(std::move(turn_away)) {}

  // Checks whether the holders are dead. If they are not, a single try fails with the text `why`.
  void on_busy(const Record& record, const std::string& why);
  // The queue has reached `waiting_max`, and the session has begun to leave it.
  void on_queue_full();
  // If the session has just left a full queue, this starts to check the holder and returns true.
  [[nodiscard]] bool checks_full_queue();

  // Returns false for a single try, unless that has found a holder which seems to be dead.
  [[nodiscard]] bool waits_for_holder() const { return !request_.options.try_once || try_waits_; }
  // Returns true if a single try is waiting, and `record` shows that it should stop.
  [[nodiscard]] bool ends_single_try(const Record& record) const;

 private:
  // Returns true if the limits are suspended because of an overdue reservation.
  [[nodiscard]] bool awaits_overdue(const Record& record);
  [[nodiscard]] bool may_start_to_await(Nanoseconds needed) const;
  [[nodiscard]] bool is_free_without(const std::vector<std::string>& marks, Record record) const;
  void start_to_await(const Record& record, std::vector<std::string> marks);
  void stop_awaiting(const Record& record);
  void release_dead_on_this_host(const Record& record, std::function<void()> if_none);
  void ask_servers_if_dead(const Record& record, std::function<void(bool)> answer);
  void extend_single_try(const Record& record, const std::string& why);
  void extend_short_wait(const Record& record);
  void suspend_limits(const Record& record);
  void restore_limits(const Record& record);
  void refuse_for_full_queue();
  [[nodiscard]] bool only_holders_block(const Record& record) const;

  const LockRequest& request_;
  LockWait& wait_;
  std::function<void()> ask_;
  std::function<void(Error)> turn_away_;
  std::unique_ptr<DeadHolders> local_check_;
  std::unique_ptr<QuietHolders> server_check_;
  std::vector<FencingToken> presumed_dead_;  // The limits are suspended while these hold the lock.
  std::vector<std::optional<State>> states_when_quiet_;  // A later heartbeat is a sign of life.
  std::vector<std::string> awaited_marks_;  // These are the renewals of overdue reservations.
  FencingToken latest_when_overdue_;        // A holder with a higher token has come since.
  bool has_awaited_ = false;
  bool try_waits_ = false;
  bool checked_for_wait_ = false;
  enum class Queue { open, leaving, checking };
  Queue queue_ = Queue::open;
  Record blocking_;  // With `waiting_max`, this is the latest record that made the request wait.
  std::vector<FencingToken> checked_for_queue_;
};

}  // namespace dexlock
