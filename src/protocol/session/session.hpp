// One client's use of one lock. Inputs carry the time, and outputs say what to save, what to send
// and what has happened.
//
// A session is always in one phase, and each phase is a class that owns its state. This
// class passes each input to the current phase, and makes the transitions in carry_out():
//
//   Phase       Begins with                           Usually leads to
//   Acquiring   acquire()                             Holding, Releasing if it gives up, or Idle
//   Holding     a grant, a handover, or resume()      Releasing, or Idle if the lease is lost
//   Releasing   release(), or a handover being sent   Idle
//   Inspecting  view() by a client without a lease    Idle
//   Amending    amend()                               Idle
//
// release() ends any phase. acquire() also ends Holding, and a holder that loses its lease during
// view() continues in Inspecting.
//
// Three objects outlive the phases, which receive them as arguments. Attempts runs proposals, reads
// and pauses. Contender has what the servers have shown. GrantHistory has what a release must undo.
//
// Invariants:  the client holds the lock only in Holding, and only until its lease deadline. If an
//              output says to save, the driver must do so before it sends the output's requests.
// Threads:     none; the owner serializes calls.
// Never does:  I/O or clock reads. Its random numbers come from the seed in its setup.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/lease/timing.hpp"
#include "protocol/session/acquiring.hpp"
#include "protocol/session/amending.hpp"
#include "protocol/session/holding.hpp"
#include "protocol/session/inspecting.hpp"
#include "protocol/session/releasing.hpp"

namespace dexlock {

class Session {
 public:
  explicit Session(SessionSetup setup);

  // Continues as the client that `saved` describes. It must be the first call.
  void resume(const Saved& saved);
  [[nodiscard]] Saved saved() const;

  // The next four functions require that no request, release, read or write is in progress.

  // Asks for the lock, and drops any earlier lease. Pass false for `all_up` if a server is known to
  // be down, so that no fast ballot is tried.
  [[nodiscard]] SessionOutput acquire(Patience patience, Instant now, bool all_up = true);
  // Gives the lock to `successor` or to the next waiter, and reports HandedOver and Released. If
  // there is no such waiter, it reports NotHandedOver and keeps the lock. If the outcome of the
  // handover is unknown, it releases the lock.
  [[nodiscard]] SessionOutput hand_over(std::optional<ClientId> successor, Instant now);
  // Reads the servers' states until it reports LockRead. The results are in states(), observers()
  // and others_waiting(). A holder keeps its lease.
  [[nodiscard]] SessionOutput view(Instant now);
  // Retries until it reports Amended or NotAmended. The client must not hold the lock.
  [[nodiscard]] SessionOutput amend(Amendment amendment, Instant now);

  // If only silent tickets keep this waiter from the lock, it passes them once, as a single try
  // would, and reports Granted or Busy. Returns false otherwise. It may change wake_at().
  [[nodiscard]] bool request_last_try(Instant now);
  // Ends the lease or the wait, and retries until it reports Released.
  [[nodiscard]] SessionOutput release(Instant now);
  // Releases the lock, and records in the same change that the setup's job was done at `at`.
  [[nodiscard]] SessionOutput finish(std::uint64_t at, Instant now);
  // The next release stores this outcome, unless the lock has been taken away.
  void set_outcome(JobOutcome outcome) { history_.set_outcome(std::move(outcome)); }
  // Each proposal of the next release applies this change first, unless the change declines.
  void amend_on_release(Alter amendment) { history_.set_amendment(std::move(amendment)); }

  // Sends a heartbeat if the client holds the lock. Replies to earlier heartbeats still count.
  [[nodiscard]] SessionOutput renew(Instant now);
  // This replaces renew() for a caller that saves nothing and batches the heartbeats of many locks.
  // It returns nothing if this lock needs full replies, in which case the caller uses renew().
  [[nodiscard]] std::optional<BriefRenewal> renew_briefly(Instant now);
  // A server that has not `noted` the heartbeat is sent a full one. Failures go to on_reply().
  [[nodiscard]] SessionOutput on_brief_reply(std::size_t server, AttemptId attempt, bool noted,
                                             Instant now);

  // The next five functions write to the record, and do nothing unless the client holds the lock.
  // Each replaces a pending write, and retries until it reports Stored or NotStored. If the lease
  // ends first, the outcome is unknown. They must not be called during view().

  // Stores a value with the lock. The claim must be exclusive.
  [[nodiscard]] SessionOutput store(std::string text, Instant now);
  // Records that the earlier holder of `departed` has stopped working. The claim must be exclusive.
  [[nodiscard]] SessionOutput mark_fenced(FencingToken departed, Instant now);
  // Answers the latest release request.
  [[nodiscard]] SessionOutput answer(std::string text, Instant now);
  // Records when this holder started its job.
  [[nodiscard]] SessionOutput mark_start(Instant now);
  // Raises the lease terms to those of the setup. The longer lease applies from Stored on.
  [[nodiscard]] SessionOutput lengthen(Instant now);

  // Duplicate, late and unrequested replies are valid input.
  [[nodiscard]] SessionOutput on_reply(std::size_t server, AttemptId attempt, const Reply& reply,
                                       Instant now);
  // A server has sent a notification.
  [[nodiscard]] SessionOutput on_news(std::size_t server, const Answer& news, Instant now);
  // The connection to `server` is new, so that server may have lost the ticket.
  [[nodiscard]] SessionOutput on_connected(std::size_t server, Instant now);
  // Call this at wake_at() or later. An earlier call does no harm.
  [[nodiscard]] SessionOutput on_wake(Instant now);
  // Returns the next time on the boot clock at which on_wake() has something to do.
  [[nodiscard]] std::optional<Nanoseconds> wake_at() const;
  // Continues the current phase on other servers. They are either the members of a later epoch, of
  // which a majority has started, or the same members in another order.
  [[nodiscard]] SessionOutput follow(std::size_t servers, Epoch epoch, Instant now);
  // One of the servers keeps no queue. Call this before any reply of that server is passed on.
  [[nodiscard]] SessionOutput disable_queue();
  // From now on, the session acts as if it had neither `queues` nor `takes_turns`.
  [[nodiscard]] SessionOutput ignore_waiters(Instant now);

  [[nodiscard]] bool holds(Instant now) const {
    return holding() != nullptr && holding()->deadline().holds(now);
  }
  [[nodiscard]] std::optional<LeaseDeadline> lease_deadline() const {
    return holding() != nullptr ? std::optional(holding()->deadline()) : std::nullopt;
  }
  // Returns true if this client waits for the lock in the queue.
  [[nodiscard]] bool in_line() const;
  // Returns true if this client has given up, and its ticket may still get it the lock.
  [[nodiscard]] bool is_leaving_queue() const;
  // Returns true if the amendment in progress has been sent, so that it may be chosen.
  [[nodiscard]] bool may_be_amended() const;

  // GrantHistory documents these.
  [[nodiscard]] FencingToken token() const { return history_.token(); }
  [[nodiscard]] const OpId& proposed_grant() const { return history_.proposed_grant(); }
  [[nodiscard]] const Ballot& granted_at() const { return history_.ballot(); }
  [[nodiscard]] const Value& record() const { return history_.record(); }

  // Contender, LockView and PlaceInLine document these.
  [[nodiscard]] const std::vector<std::optional<State>>& states() const {
    return contender_.view().states();
  }
  [[nodiscard]] FencingToken highest_token() const { return contender_.view().highest_token(); }
  [[nodiscard]] const std::map<GrantId, Observer>& observers() const {
    return contender_.view().observers();
  }
  [[nodiscard]] const ReservationWatch& reservation_watch() const {
    return contender_.view().reservations();
  }
  [[nodiscard]] bool is_kept_out(const Record& record) const {
    return contender_.is_kept_out(record);
  }
  [[nodiscard]] std::vector<Ticket> others_waiting() const { return contender_.place().others(); }
  [[nodiscard]] std::size_t rank() const { return contender_.rank(); }
  [[nodiscard]] std::vector<TicketSighting> tickets_seen() const {
    return contender_.tickets_seen();
  }
  void observe(const GrantId& grant) { contender_.view().observe(grant); }
  void recall(const GrantId& victim, std::size_t server, const Sighting& sighting) {
    contender_.view().recall(victim, server, sighting);
  }
  void recall(const TicketSighting& sighting) { contender_.recall(sighting); }
  // Only the expiry of reservations depends on this clock.
  void set_wall_time(WallTime now) { contender_.set_wall_time(now); }
  // The new limit applies from the next time the lock is found to be held.
  void set_waiting_max(std::optional<std::size_t> limit) { contender_.set_waiting_max(limit); }
  void set_holders_max(std::size_t limit) { contender_.set_holders_max(limit); }
  // From the next refresh of its ticket, a waiter on slow servers has longer to claim a handover.
  void set_reply_delay(Nanoseconds delay) {
    contender_.place().set_claim(claim_with_delay(contender_.setup().terms, delay));
  }

  // Attempts and Proposer document these.
  [[nodiscard]] std::uint64_t round_seen() const { return attempts_.proposer().round_seen(); }
  [[nodiscard]] bool waits_for_fast_quorum() const {
    return attempts_.proposer().waits_for_fast_quorum();
  }
  void start_above(std::uint64_t round) { attempts_.start_above(round); }
  void set_reply_jitter(Nanoseconds jitter) { attempts_.set_reply_jitter(jitter); }
  void set_attempt_limit(Nanoseconds limit) { attempts_.set_limit(limit); }

 private:
  struct Idle {};

  [[nodiscard]] phases::Holding* holding() { return std::get_if<phases::Holding>(&phase_); }
  [[nodiscard]] const phases::Holding* holding() const {
    return std::get_if<phases::Holding>(&phase_);
  }
  [[nodiscard]] bool is_at_rest() const;
  [[nodiscard]] SessionOutput write(phases::HolderWrite write, Instant now);

  void carry_out(SessionStep& step, phases::NextStep&& next);
  void begin_releasing(SessionStep& step);
  void begin_attempt(SessionStep& step);
  void dispatch(SessionStep& step, const AttemptProgress& progress);
  void on_value_sent(SessionStep& step, const SentValue& sent);
  [[nodiscard]] phases::NextStep on_outcome(SessionStep& step, const Outcome& outcome);
  [[nodiscard]] phases::NextStep on_read(SessionStep& step);
  [[nodiscard]] phases::NextStep on_read_failed(SessionStep& step);

  Contender contender_;
  Attempts attempts_;
  GrantHistory history_;
  std::variant<Idle, phases::Acquiring, phases::Holding, phases::Releasing, phases::Inspecting,
               phases::Amending>
      phase_;
};

}  // namespace dexlock
