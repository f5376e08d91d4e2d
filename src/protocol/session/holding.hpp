// The phase in which a client holds the lock. It renews the lease with heartbeats, writes to the
// record, and prepares a handover. See "Why there is one holder" in protocol.md.
//
// Invariants:  the lease exists exactly as long as this object. Session destroys the object before
//              a release or a handover is sent, so no late reply can bring the lease back. Every
//              input that could extend the lease first checks that it has not expired. The deadline
//              counts from before a message was sent, and never from its reply.
// Threads:     none; the owner serializes calls.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <variant>

#include "protocol/lease/renewals.hpp"
#include "protocol/session/attempts.hpp"
#include "protocol/session/contender.hpp"
#include "protocol/session/grant_history.hpp"
#include "protocol/session/next_step.hpp"

namespace dexlock {

// This is a heartbeat that can share a message with those of other locks.
struct BriefRenewal {
  AttemptId attempt = 0;
  BriefBeat beat;
};

}  // namespace dexlock

namespace dexlock::phases {

// A change that the holder makes to the record.
struct HolderWrite {
  std::function<Change(const Record&, const ClientId&, FencingToken, const OpId&)> change;
  bool lengthens = false;  // The change raises the lease terms.
  OpId op{};
};

class Holding {
 public:
  Holding(const BeginHolding& grant, std::size_t servers, std::uint32_t last_heartbeat)
      : renewals_(servers, grant.deadline, grant.lease, last_heartbeat) {}

  [[nodiscard]] const LeaseDeadline& deadline() const { return renewals_.deadline(); }
  // Reports a new grant, unless its lease has already expired.
  [[nodiscard]] NextStep begin(SessionStep& step, Attempts& attempts, Contender& contender,
                               GrantHistory& history, bool by_handover);
  // Reports the loss and returns the next step if the lease has expired.
  [[nodiscard]] std::optional<NextStep> check_deadline(SessionStep& step, Attempts& attempts) const;
  void save_to(Saved& saved, const Attempts& attempts, const SessionSetup& setup,
               const GrantHistory& history) const;

  [[nodiscard]] NextStep renew(SessionStep& step, Attempts& attempts, Contender& contender,
                               GrantHistory& history);
  [[nodiscard]] std::optional<BriefRenewal> renew_briefly(Instant now, Attempts& attempts,
                                                          GrantHistory& history);
  // Replaces any write that is not yet known to be chosen.
  [[nodiscard]] NextStep write(SessionStep& step, Attempts& attempts, const Contender& contender,
                               const GrantHistory& history, HolderWrite write);
  [[nodiscard]] NextStep hand_over(SessionStep& step, Attempts& attempts,
                                   const Contender& contender, const GrantHistory& history,
                                   std::optional<ClientId> successor);
  [[nodiscard]] NextStep read(SessionStep& step, Attempts& attempts);
  // Repeats the read or the handover. Otherwise, it writes the record.
  [[nodiscard]] NextStep attempt(SessionStep& step, Attempts& attempts, const Contender& contender,
                                 const GrantHistory& history);
  // The lock has moved to other servers. The deadline stays, and the holder renews the lease there.
  [[nodiscard]] NextStep follow(SessionStep& step, Attempts& attempts, Contender& contender,
                                GrantHistory& history);

  [[nodiscard]] NextStep on_reply(SessionStep& step, Attempts& attempts, const Contender& contender,
                                  const GrantHistory& history, const ReceivedReply& reply);
  [[nodiscard]] NextStep on_brief_reply(SessionStep& step, Attempts& attempts,
                                        const Contender& contender, const GrantHistory& history,
                                        std::size_t server, AttemptId attempt, bool noted);
  [[nodiscard]] NextStep on_read(SessionStep& step);
  [[nodiscard]] NextStep on_value_sent() const;
  [[nodiscard]] NextStep on_outcome(SessionStep& step, Attempts& attempts, Contender& contender,
                                    GrantHistory& history, const Outcome& outcome);
  [[nodiscard]] NextStep on_alarm(SessionStep& step, Attempts& attempts,
                                  const Ballot& ballot) const;

  // Returns true during a read or a handover.
  [[nodiscard]] bool has_task() const { return !std::holds_alternative<std::monostate>(task_); }
  [[nodiscard]] bool has_pending_write() const { return write_.has_value(); }

 private:
  struct PendingRead {};
  // No value of this handover has been sent yet.
  struct PendingHandover {
    std::optional<ClientId> successor;  // If this is empty, the next waiter gets the lock.
    OpId op;
    std::optional<Ticket> far_back;  // This is the successor's ticket, if promises will omit it.
  };

  [[nodiscard]] NextStep lose(SessionStep& step, Attempts& attempts, Lost lost) const;
  [[nodiscard]] NextStep propose_write(SessionStep& step, Attempts& attempts,
                                       const Contender& contender, const GrantHistory& history);
  [[nodiscard]] NextStep on_written(SessionStep& step, Attempts& attempts, Contender& contender,
                                    GrantHistory& history, const Chosen& chosen);
  [[nodiscard]] NextStep on_declined(SessionStep& step, Attempts& attempts,
                                     const Contender& contender, const GrantHistory& history,
                                     const DeclinedBy& declined);
  [[nodiscard]] NextStep on_heartbeat_reply(SessionStep& step, Attempts& attempts,
                                            const Contender& contender, const GrantHistory& history,
                                            Renewals::Beat& beat, const ReceivedReply& reply);
  [[nodiscard]] NextStep on_progress(SessionStep& step, Attempts& attempts,
                                     const Contender& contender, const GrantHistory& history,
                                     const Renewals::Beat& beat, Renewals::Progress progress);
  void report_release_requests(SessionStep& step, const LockView& view, FencingToken token);

  Renewals renewals_;
  std::variant<std::monostate, PendingRead, PendingHandover> task_;
  std::optional<HolderWrite> write_;
  // The latest reply was to a heartbeat, and no server has shown a later value or a waiter.
  bool is_undisturbed_ = false;
  std::set<OpId> reported_requests_;
};

}  // namespace dexlock::phases
