// The part of the Acquiring phase that waits. It keeps the client's ticket posted, and decides when
// the client reads the lock again and when its turn has come. See "Waiting in line" in protocol.md.
//
// Invariants:  nothing here grants the lock, so a mistake can cost only time or fairness.
// Threads:     none; the owner serializes calls.
#pragma once

#include <optional>

#include "protocol/session/attempts.hpp"
#include "protocol/session/contender.hpp"
#include "protocol/session/grant_history.hpp"
#include "protocol/session/queue_stall.hpp"
#include "protocol/session/turn_polling.hpp"

namespace dexlock {

enum class Patience {
  once,  // The client gives up as soon as it finds a conflict with a live holder.
  wait,  // The client waits until it is granted the lock, or release() is called.
  // The client proposes nothing. If the lock is busy, it keeps its place in the queue and reports
  // Busy, as with `once`. If a request might succeed, it reports LockRead.
  probe,
};

}  // namespace dexlock

namespace dexlock::phases {

class Waiter {
 public:
  explicit Waiter(Patience patience) : patience_(patience) {}

  // Returns false for a single try.
  [[nodiscard]] bool waits() const { return patience_ == Patience::wait; }
  [[nodiscard]] bool probes() const { return patience_ == Patience::probe; }
  [[nodiscard]] bool is_queued(const Contender& contender) const {
    return waits() && contender.setup().queues;
  }
  [[nodiscard]] bool keeps_ticket(const Contender& contender) const {
    return is_queued(contender) || (waits() && contender.polls_in_turn());
  }
  // Returns true if the client is behind the head of the queue, so it cannot be handed the lock.
  [[nodiscard]] bool is_far_back(const Contender& contender) const;
  // Returns nothing if the client is not far back, or if any server lists it as a holder.
  [[nodiscard]] std::optional<std::size_t> position_if_far_back(const Contender& contender) const;
  // Returns true if the queue is known to be longer than this client allows.
  [[nodiscard]] bool is_queue_full(const Contender& contender) const;
  // A waiter takes a free lock, or evicts a holder, only after those ahead of it have had this
  // long.
  [[nodiscard]] Nanoseconds delay_of_rank(const Attempts& attempts,
                                          const Contender& contender) const;

  void post(SessionStep& step, Attempts& attempts, const Contender& contender,
            GrantHistory& history, const std::optional<Post>& ticket);
  // Removes expired tickets if that is this client's job.
  void sweep(SessionStep& step, Attempts& attempts, const Contender& contender) const;

  // Reads the lock. On plain-file stores, it also lists the tickets if that is due.
  void read(SessionStep& step, Attempts& attempts, const Contender& contender);
  // Call this after each read. Returns true if it has to read again to list the tickets.
  bool read_tickets(SessionStep& step, Attempts& attempts, const Contender& contender);

  // Call this whenever a majority has just answered.
  void observe(const Contender& contender, Instant now);
  // The other waiters could not refresh their tickets either, so their silence means nothing.
  void on_outage() { stall_ = {}; }
  [[nodiscard]] const QueueStall& stall() const { return stall_; }
  // Returns true if it has removed dead tickets ahead, and is reading the ones behind them.
  bool pass_dead_waiters(SessionStep& step, Attempts& attempts, const Contender& contender);

  // Returns true if nothing but silent tickets seems to keep this client from the lock.
  [[nodiscard]] bool deserves_last_try(const Contender& contender, Instant now) const;
  // The last try begins with a read, which must show that the queue still stands still.
  void request_last_try() { last_try_stall_ = stall_.since(); }
  [[nodiscard]] bool is_last_try_due() const { return last_try_stall_.has_value(); }
  [[nodiscard]] bool begin_last_try(SessionStep& step, Attempts& attempts,
                                    const Contender& contender);
  [[nodiscard]] bool is_in_last_try() const { return is_in_last_try_; }

  // The lock is busy. Keeps the ticket posted, and pauses until the next read.
  void wait_for_holders(SessionStep& step, Attempts& attempts, Contender& contender,
                        GrantHistory& history, const Record& record,
                        std::optional<Nanoseconds> takeover);
  // The lock is available. Pauses and returns true if other waiters still come first.
  bool wait_for_turn(SessionStep& step, Attempts& attempts, Contender& contender,
                     GrantHistory& history);

  void on_reply(SessionStep& step, Attempts& attempts, Contender& contender, GrantHistory& history,
                const ReceivedReply& reply);
  // Shortens the pause if a notification has shown that the lock is available.
  void on_notification(Instant now, Attempts& attempts, const Contender& contender);
  void on_connected(SessionStep& step, Attempts& attempts, const Contender& contender,
                    std::size_t server) const;
  // The lock has moved to other servers.
  void follow();

 private:
  [[nodiscard]] bool is_listing_due(const Contender& contender, Instant now) const;
  [[nodiscard]] bool seems_over_limit(const Contender& contender) const;
  [[nodiscard]] Nanoseconds poll_interval(const Contender& contender, const Record& record) const;
  [[nodiscard]] Nanoseconds time_to_turn(Instant now, const Attempts& attempts,
                                         const Contender& contender);

  Patience patience_;
  std::optional<Instant> free_since_;  // The lock has been available, but other waiters come first.
  bool sleeps_ = false;                // The client is far back, and waits for a notification.
  std::optional<Poll> last_post_;
  TurnPolling turns_;
  bool lists_ = false;  // The latest read asked plain-file stores for their tickets.
  QueueStall stall_;
  std::optional<Instant> last_try_stall_;  // The last try was requested during this stall.
  bool is_in_last_try_ = false;
};

}  // namespace dexlock::phases
