// The phase in which a client asks for the lock. It proposes a grant. If the lock is busy, it
// waits, reads the lock again, and evicts a holder that has sent no heartbeat for the observation
// time.
//
// Invariants:  the client holds the lock only if a chosen record lists it. The lease of its own
//              grant counts from before the first value with that grant was sent, because no
//              observer can have seen the token earlier. An eviction always starts with a prepare.
// Threads:     none; the owner serializes calls.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "protocol/session/attempts.hpp"
#include "protocol/session/contender.hpp"
#include "protocol/session/grant_history.hpp"
#include "protocol/session/live_handover.hpp"
#include "protocol/session/next_step.hpp"
#include "protocol/session/waiter.hpp"

namespace dexlock::phases {

class Acquiring {
 public:
  // `op` names the grant. If `all_up` is false, a server is down, so a fast ballot would fail.
  Acquiring(Patience patience, OpId op, bool all_up, Instant now)
      : waiter_(patience), began_(now), op_(op), may_try_fast_(all_up) {}

  [[nodiscard]] NextStep begin(SessionStep& step, Attempts& attempts, Contender& contender,
                               GrantHistory& history);
  // Proposes again after a conflict, and otherwise reads the lock.
  [[nodiscard]] NextStep attempt(SessionStep& step, Attempts& attempts, const Contender& contender,
                                 const GrantHistory& history);
  // The lock has moved from the servers of `previous` to others, which must get `ticket`.
  void follow(SessionStep& step, Attempts& attempts, const Contender& contender,
              GrantHistory& history, Epoch previous, const std::optional<Post>& ticket);

  [[nodiscard]] NextStep on_reply(SessionStep& step, Attempts& attempts, Contender& contender,
                                  GrantHistory& history, const ReceivedReply& reply);
  void on_notification(Instant now, Attempts& attempts, const Contender& contender);
  [[nodiscard]] NextStep on_read(SessionStep& step, Attempts& attempts, Contender& contender,
                                 GrantHistory& history);
  [[nodiscard]] NextStep on_outage(SessionStep& step, Attempts& attempts);
  void on_value_sent(SessionStep& step, GrantHistory& history, const SentValue& sent);
  [[nodiscard]] NextStep on_outcome(SessionStep& step, Attempts& attempts, Contender& contender,
                                    GrantHistory& history, const Outcome& outcome);

  [[nodiscard]] bool request_last_try(Instant now, Attempts& attempts, const Contender& contender);

  [[nodiscard]] const Waiter& waiter() const { return waiter_; }

 private:
  // Returns false for a single try without a ticket, and for a last try.
  [[nodiscard]] bool takes_turn(const Contender& contender) const;
  [[nodiscard]] TicketWatch live_waiters(const Contender& contender, Instant now) const;
  // Returns true if the lock is free, but a waiter that may be dead has to take it first.
  [[nodiscard]] bool must_yield(const Contender& contender, Instant now) const;
  // Returns true if the client polls in turn, and the known tickets would make its proposal fail.
  [[nodiscard]] bool is_out_of_turn(Instant now, Attempts& attempts, const Contender& contender);
  [[nodiscard]] Operation grant_operation(Instant now, Attempts& attempts,
                                          const Contender& contender, GrantChange grant);
  [[nodiscard]] NextStep propose_grant(Instant now, Attempts& attempts, const Contender& contender,
                                       const GrantHistory& history);
  // Returns nothing unless `record` has a dead holder.
  [[nodiscard]] std::optional<Propose> propose_eviction(SessionStep& step, Attempts& attempts,
                                                        const Contender& contender,
                                                        const Record& record);
  [[nodiscard]] NextStep retry(Instant now, Attempts& attempts);

  [[nodiscard]] NextStep on_probed(SessionStep& step, Attempts& attempts, Contender& contender,
                                   GrantHistory& history);
  [[nodiscard]] NextStep on_chosen(SessionStep& step, Attempts& attempts, Contender& contender,
                                   GrantHistory& history, const Chosen& chosen);
  [[nodiscard]] NextStep on_declined(SessionStep& step, Attempts& attempts, Contender& contender,
                                     GrantHistory& history, const DeclinedBy& declined);
  [[nodiscard]] NextStep on_failed(SessionStep& step, Attempts& attempts, Contender& contender,
                                   GrantHistory& history, const Refused* refused);
  [[nodiscard]] NextStep on_busy(SessionStep& step, Attempts& attempts, Contender& contender,
                                 GrantHistory& history, const Record& record);
  [[nodiscard]] NextStep report_busy(SessionStep& step, Attempts& attempts, Contender& contender,
                                     GrantHistory& history, const Record& record);

  Waiter waiter_;
  std::vector<TicketSighting> known_at_start_;  // A single try has these from earlier calls.
  Instant began_;
  OpId op_;
  std::optional<Instant> first_sent_;  // The first value with `op_` was sent after this time.
  FencingToken proposed_token_;        // This is the highest that it has proposed for itself.
  bool may_try_fast_;
  bool is_evicting_ = false;  // The latest proposal was an eviction.
  bool insists_ = false;      // The next prepare overrides holders that may never have been chosen.
  bool retries_ = false;      // The pause is followed by a proposal, and not by a read.
};

}  // namespace dexlock::phases
