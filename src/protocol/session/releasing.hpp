// The phase in which a client gives up the lock, its place in the queue, or a request whose outcome
// is unknown. It repeats its proposal until one is chosen, unless the record's format is too new.
// A client skips the write if no record can list it, or if the holders are known to skip its
// ticket. See "Giving up" in protocol.md.
//
// Invariants:  the lease ended before this object was created, so the client does no more work
//              under the lock.
// Threads:     none; the owner serializes calls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "protocol/session/attempts.hpp"
#include "protocol/session/contender.hpp"
#include "protocol/session/grant_history.hpp"
#include "protocol/session/next_step.hpp"
#include "protocol/session/release_evidence.hpp"
#include "protocol/session/ticket_removal.hpp"

namespace dexlock::phases {

class Releasing {
 public:
  // The client had no valid lease.
  Releasing() = default;
  // The client had a valid lease for `held` until now.
  explicit Releasing(FencingToken held) : evidence_(std::in_place, held) {}
  // The proposal of a handover is in progress. If its outcome is unknown, a release follows.
  explicit Releasing(OpId handover) : handover_(handover) {}

  // Replaces any attempt in progress. `far_back_at` is the position of a waiter that is too far
  // back to be handed the lock.
  [[nodiscard]] NextStep begin(SessionStep& step, Attempts& attempts, Contender& contender,
                               const GrantHistory& history, std::optional<std::size_t> far_back_at);
  [[nodiscard]] NextStep attempt(SessionStep& step, Attempts& attempts, const Contender& contender,
                                 const GrantHistory& history);
  void follow(const Attempts& attempts, const Contender& contender);

  [[nodiscard]] NextStep on_reply(const ReceivedReply& reply, const Contender& contender);
  // A majority has replied to the removal of the ticket.
  [[nodiscard]] NextStep on_read(SessionStep& step, Attempts& attempts, const Contender& contender,
                                 const GrantHistory& history);
  void on_value_sent(const SentValue& sent, std::size_t servers);
  [[nodiscard]] NextStep on_outcome(SessionStep& step, Attempts& attempts,
                                    const Contender& contender, GrantHistory& history,
                                    const Outcome& outcome);

  // Returns true if the client's ticket may still get it the lock. That is possible in a mixed
  // group too, where a holder may not have reached the plain-file store.
  [[nodiscard]] bool is_leaving_queue(const Contender& contender) const {
    return (contender.setup().queues || contender.polls_in_turn()) && removal_;
  }
  // The place stays in the saved state, so that a later call can remove the ticket if this one
  // fails.
  [[nodiscard]] const std::optional<SavedPlace>& saved_place() const { return saved_place_; }

 private:
  [[nodiscard]] NextStep propose(Instant now, Attempts& attempts, const Contender& contender,
                                 const GrantHistory& history);
  [[nodiscard]] NextStep on_chosen(SessionStep& step, Attempts& attempts, GrantHistory& history,
                                   const Chosen& chosen) const;
  [[nodiscard]] bool has_left_without_write(const Attempts& attempts, const LockView& view) const;
  void limit_backoff(Attempts& attempts, const Contender& contender);

  OpId handover_;
  Ballot lost_to_;  // This was the accepted ballot after the latest failed attempt.
  std::optional<ReleaseEvidence> evidence_;
  std::optional<TicketRemoval> removal_;
  std::optional<SavedPlace> saved_place_;
  std::optional<std::size_t> far_back_at_;
  std::uint32_t pauses_ = 0;  // The client has paused this often for the write of another client.
};

}  // namespace dexlock::phases
