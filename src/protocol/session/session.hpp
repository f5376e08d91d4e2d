// One client's dealings with one lock: acquire, renew, release, and watch whoever holds it
// meanwhile. Sans-I/O: inputs carry the time, outputs say what to save, what to send and when to
// wake.
//
// Invariants:  what is to be saved must be saved before the sends of the same output leave;
//              belief in holding ends before a release is sent, and a given-up token is never
//              renewed; a heartbeat number is sent for one start only.
// Threads:     none; the owner serialises calls.
// Never does:  I/O, clock reads, drawing of ids (the seed is an input).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/random.hpp"
#include "protocol/lease/renewals.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/paxos/proposer.hpp"
#include "protocol/session/lock_view.hpp"
#include "protocol/session/place_in_line.hpp"
#include "protocol/session/release_evidence.hpp"
#include "protocol/session/saved.hpp"
#include "protocol/session/session_setup.hpp"
#include "protocol/session/ticket_removal.hpp"

namespace dexlock {

enum class Patience {
  once,  // ends at the first sight of a conflict with a live holder
  wait,  // goes on until granted or told to give up
};

// What somebody who has no part in the lock wants done to it.
struct BreakHolder {  // an operator takes the lock from whoever holds it with this token
  FencingToken token;
};
struct PutOnHold {  // nobody is granted the lock any more
  std::string note;
};
struct LiftHold {
  Lift which = Lift::by_hand;
};
struct ReleaseDead {  // the release that a client which is proven dead can send no more
  ClientId client;
  FencingToken token;
};
// Anything else that a pure function of record and queue does. `opens`: a lock that it leaves free
// may be had by a fast ballot.
struct Alter {
  std::function<Change(const Record&, const ReleaseSpec&)> change;
  bool opens = false;
};
using Amendment = std::variant<BreakHolder, PutOnHold, LiftHold, ReleaseDead, Alter>;

// What happened; in the order it happened.
struct Granted {
  FencingToken token;
  bool inherited = false;  // with the short lease of a hand-over, until the first renewal
};
struct Busy {  // held by others; once: the end of the try, wait: each look
  Record record;
  std::optional<Nanoseconds> takeover;  // earliest, if the holder is dead; nothing: not yet known
};
struct Closed {  // the gate is not open, or no room, or too new
  Declined declined{};
  Record record;
  bool waits = false;  // it may open again, and the session goes on waiting for that
};
struct Renewed {
  Instant start;
};
struct Lost {
  std::string why;
  bool expired = false;  // No majority confirmed a renewal in time.
};
struct Stored {};           // a majority has the value
struct NotStored {};        // nor will it be: the record has no room for it, or is too new
struct Released {           // a majority has it; or nothing was held
  bool done = false;        // and that the job is done
  bool taken_away = false;  // Another client had removed this holder before the release.
};
struct NoQuorum {  // an attempt found no majority of servers
  bool answered = false;
};
struct AlarmRaised {
  Ballot ballot;
};
struct Viewed {};  // a majority has answered
struct Amended {   // a majority has `record`
  Record record;
  bool sent = false;  // with the change, or after this session has sent it; else it was so already
  Ballot ballot{};    // The record was chosen at this ballot.
};
struct NotAmended {  // nor will it be
  Declined declined{};
  Record record;
};
struct HandedOver {
  Record record;  // lists the successors
};
struct NotHandedOver {  // it is held as before; nothing was sent
  Declined declined{};
  Record record;
};
struct PleaHeard {  // a majority has this plea, and it holds the lock
  Plea plea;
  bool newer = false;  // for newer work: it should stop
};
struct AlreadyDone {  // its job, by somebody else: it waits no more, and releases
  DoneJob job;        // An older job has only its key.
};
struct Superseded {  // by who is newer: likewise
  Plea plea;
};
struct Crowded {};  // as many as may wait do so already: likewise
using Event = std::variant<Granted, Busy, Closed, Renewed, Lost, Stored, NotStored, Released,
                           NoQuorum, AlarmRaised, Viewed, Amended, NotAmended, HandedOver,
                           NotHandedOver, PleaHeard, AlreadyDone, Superseded, Crowded>;

struct SessionOutput {
  bool save = false;  // call saved() and make it last before sending
  std::vector<Send> sends;
  std::vector<Event> events;
};

class Session {
 public:
  explicit Session(SessionSetup setup);

  // Continues as the client that `saved` describes. Requires: before any other call.
  void resume(const Saved& saved);

  // Requires: not holding, nothing under way. `all_up`: no server is known to be down, so that a
  // fast ballot may succeed.
  [[nodiscard]] SessionOutput acquire(Patience patience, Instant now, bool all_up = true);

  // Sends a heartbeat if it still holds. Earlier ones may still be answered.
  [[nodiscard]] SessionOutput renew(Instant now);

  // As renew(), for a caller that saves nothing and sends the heartbeats of many locks to all
  // servers in one message. Nothing: this one needs whole answers, so call renew().
  struct BriefRenewal {
    AttemptId attempt = 0;
    BriefBeat beat;
  };
  [[nodiscard]] std::optional<BriefRenewal> renew_briefly(Instant now);
  // A server that has not `noted` it is sent the heartbeat itself. A fault goes to on_reply().
  [[nodiscard]] SessionOutput on_brief_reply(std::size_t server, AttemptId attempt, bool noted,
                                             Instant now);

  // Stores `text` with the lock, in place of what it was asked to store before. Goes on trying
  // until Stored or NotStored; if the lock is lost or released before, it may be stored or not.
  // Does nothing unless it holds. Requires: an exclusive claim.
  [[nodiscard]] SessionOutput store(std::string text, Instant now);

  // Records that the departed holder of this token works no more, as store() does a value, until
  // Stored or NotStored. Requires: an exclusive claim.
  [[nodiscard]] SessionOutput mark_fenced(FencingToken departed, Instant now);

  // Answers the latest plea of those that want the lock, as store() does a value.
  [[nodiscard]] SessionOutput answer(std::string text, Instant now);

  // Notes in the record when this holder started, as store() does a value.
  [[nodiscard]] SessionOutput mark_start(Instant now);

  // Raises the lease and the stop timeout to those of the setup, as store() does a value. The
  // longer lease counts from Stored on.
  [[nodiscard]] SessionOutput lengthen(Instant now);

  // Ends the belief and gives up whatever is or may be held; ends a wait. Goes on trying until
  // Released.
  [[nodiscard]] SessionOutput release(Instant now);

  // As release(), of one whose job is done: the value that ends the holding says so. `at`: as
  // DoneJob. Requires: a job.
  [[nodiscard]] SessionOutput finish(std::uint64_t at, Instant now);

  // The next release stores this outcome, unless the lock has been taken away.
  void set_outcome(JobOutcome outcome) { outcome_ = std::move(outcome); }
  // Only the expiry of reservations depends on this clock.
  void set_wall_time(WallTime now) { wall_time_ = now; }
  // Returns true if reservations would exclude this client even if `record` had no holders.
  [[nodiscard]] bool is_kept_out(const Record& record) const;

  // Gives the lock to `successor`, which waits in line, or to who is next: HandedOver, and
  // Released. If that one does not wait, NotHandedOver, and all is as before. The belief ends
  // before the first value leaves; if what became of that is not known, the lock is released.
  // Requires: holding, nothing under way.
  [[nodiscard]] SessionOutput hand_over(std::optional<ClientId> successor, Instant now);

  // Asks all servers what they know, until Viewed; see states(), observers() and others_waiting().
  // Requires: nothing under way.
  [[nodiscard]] SessionOutput view(Instant now);

  // Goes on trying until Amended or NotAmended. Requires: nothing held, nothing under way.
  [[nodiscard]] SessionOutput amend(Amendment amendment, Instant now);
  // True while it tries, once a value that does it has left: that may be chosen already, or later.
  [[nodiscard]] bool may_be_amended() const {
    const auto* amending = std::get_if<Amending>(&task_);
    return amending != nullptr && amending->sent;
  }

  [[nodiscard]] SessionOutput on_reply(std::size_t server, AttemptId attempt, const Reply& reply,
                                       Instant now);

  // From now on the lock is with these servers: the members of a later epoch, of which a majority
  // has begun there, or those of the same one under other numbers. What is held, waited for or
  // under way stays so, and is tried again. Late replies of the former ones change nothing.
  [[nodiscard]] SessionOutput follow(std::size_t servers, Epoch epoch, Instant now);

  // What a server tells without having been asked just now.
  [[nodiscard]] SessionOutput on_news(std::size_t server, const Answer& news, Instant now);

  // The connection to `server` is new, so that server may have lost the ticket.
  [[nodiscard]] SessionOutput on_connected(std::size_t server, Instant now);
  // One of the servers keeps no queue. Call this before any reply of that server is passed on.
  [[nodiscard]] SessionOutput disable_queue();
  // Call at wake_at(), or later, or at any time.
  [[nodiscard]] SessionOutput on_wake(Instant now);

  // The next moment (on the boot clock) at which on_wake() has something to do.
  [[nodiscard]] std::optional<Nanoseconds> wake_at() const;

  [[nodiscard]] bool holds(Instant now) const { return belief() && belief()->holds(now); }
  [[nodiscard]] const std::optional<Belief>& belief() const { return renewals_.belief(); }
  [[nodiscard]] FencingToken token() const { return token_; }
  // Names the latest grant that this session has proposed for itself. It is empty if there is none.
  [[nodiscard]] const OpId& proposed_grant() const { return proposed_grant_; }
  // Newest ballot of this session's that it knows to be chosen.
  [[nodiscard]] const Ballot& granted_at() const { return granted_at_; }
  [[nodiscard]] Saved saved() const;

  // The highest token that a majority shows to have been granted.
  [[nodiscard]] FencingToken highest_token() const { return view_.highest_token(); }

  // While it holds: the latest value that it knows to be chosen.
  [[nodiscard]] const Value& record() const { return record_; }
  // What is known about the present holders, for this and other processes of this host.
  [[nodiscard]] const std::map<GrantId, Observer>& observers() const { return view_.observers(); }
  void observe(const GrantId& grant) { view_.observe(grant); }
  void recall(const GrantId& victim, std::size_t server, const Sighting& sighting) {
    view_.recall(victim, server, sighting);
  }
  [[nodiscard]] const std::vector<std::optional<EarliestSight>>& earliest_sights() const {
    return view_.earliest_sights();
  }
  void recall(std::size_t server, const EarliestSight& sight) { view_.recall(server, sight); }
  [[nodiscard]] std::vector<Ticket> others_waiting() const { return place_.others(); }
  // How many wait before this one. The owner of a reservation goes ahead of all of them.
  [[nodiscard]] std::size_t rank() const {
    return has_reservation() ? 0 : place_.rank(view_.record());
  }
  // These two include the sightings of renewed reservations.
  [[nodiscard]] std::vector<TicketSighting> tickets_seen() const;
  void recall(const TicketSighting& sighting);
  [[nodiscard]] const ReservationWatch& reservation_watch() const { return view_.reservations(); }

  // True if by the newest record that it knows nobody is in the way, or only the dead.
  [[nodiscard]] bool may_be_had(Instant now) const;

  // The newest state received from each server.
  [[nodiscard]] const std::vector<std::optional<State>>& states() const { return view_.states(); }
  [[nodiscard]] std::uint64_t round_seen() const { return proposer_.round_seen(); }
  void start_above(std::uint64_t round) { proposer_.start_above(round); }
  // The new limit applies from the next time the lock is found to be held.
  void set_waiting_max(std::optional<std::size_t> limit) { setup_.waiting_max = limit; }
  void set_holders_max(std::size_t limit) { setup_.holders_max = limit; }
  // The delays of the servers' replies have recently varied by this much.
  void set_reply_jitter(Nanoseconds jitter) { reply_jitter_ = jitter; }
  void set_attempt_limit(Nanoseconds limit) { setup_.attempt_limit = limit; }
  // Returns true if this client waits for the lock in the queue.
  [[nodiscard]] bool in_line() const;
  // Returns true if this client has given up, and its ticket may still get it the lock.
  [[nodiscard]] bool is_leaving_queue() const;
  [[nodiscard]] bool waits_for_fast_quorum() const { return proposer_.waits_for_fast_quorum(); }
  // From the next refresh of its ticket, a waiter on slow servers has longer to claim a handover.
  void set_reply_delay(Nanoseconds delay) {
    place_.set_claim(claim_with_delay(setup_.terms, delay));
  }

 private:
  // What is under way; the proposer works for that alone.
  struct Nothing {};  // it wants nothing, or holds the lock: then the record may be written anew
  struct Acquiring {
    Patience patience = Patience::once;
    Instant since;
    OpId op;                      // names the grant
    bool tries_fast = false;      // a fast ballot comes first
    std::optional<Instant> sent;  // before the first value with that grant left
    bool evicts = false;
    bool insists = false;  // what would be disturbed has ended on the server that knows best
    bool retries = false;  // after the pause; else it looks first
    std::optional<Instant> free_since;  // nobody is in the way, but it is not this one's turn
    bool sleeps = false;            // It is far back in the queue, and waits for a notification.
    std::optional<Poll> posting{};  // This is the latest post of its ticket.
  };
  struct HandingOver {                  // until the value leaves
    std::optional<ClientId> successor;  // nothing: who is next
    OpId op;
    std::optional<Ticket> far_back{};  // This is the successor's ticket, if promises will omit it.
  };
  struct Releasing {
    OpId handed_over;  // the operation of a hand-over that may have been chosen
    std::optional<ReleaseEvidence> evidence{};  // It exists if the lock was held until the release.
    std::optional<TicketRemoval> removal{};     // This withdraws the ticket of a waiter.
    std::optional<SavedPlace> place{};          // A later call removes the ticket if this fails.
    std::optional<std::size_t> slept_at{};      // The waiter was far back, at this position.
    std::uint32_t checks = 0;  // It has paused this often for the write of another client.
  };
  struct Viewing {};
  struct Amending {
    Amendment amendment;
    OpId op;
    bool sent = false;
  };

  // Whether a value that lists this client may be chosen, now or later. After a release, too, by a
  // ticket or a fast ballot, of which a message may come late, or once more: then it is for good.
  enum class Listed { no, until_released, for_good };
  // What the holder with this token changes.
  using HolderChange =
      std::function<Change(const Record&, const ClientId&, FencingToken, const OpId&)>;
  struct Storing {
    HolderChange change;
    OpId op;
    bool lengthens = false;
  };
  using GrantChange =
      std::function<Change(const Record&, const AcquireSpec&, const std::vector<Ticket>& waiting)>;
  using PassingChange = std::function<Change(const Record&, const ReleaseSpec&)>;

  // session.cpp: inputs, and what becomes of a proposal
  void take(SessionOutput& output, ProposerOutput produced, Instant now);
  void before_sending(SessionOutput& output, const Request& request, Instant now);
  void start(SessionOutput& output, Operation operation, std::optional<Sticky> sticky, Instant now);
  void on_done(SessionOutput& output, const Outcome& outcome, Instant now);
  void on_chosen(SessionOutput& output, const Chosen& chosen, Instant now);
  void on_declined(SessionOutput& output, const DeclinedBy& declined, Instant now);
  void on_failed(SessionOutput& output, const Refused* refused, Instant now);
  void alarm(SessionOutput& output, const Ballot& ballot);
  [[nodiscard]] bool is_of_this_epoch(const State& state) const {
    return state.promised.epoch == setup_.epoch.value;
  }
  void next_step(SessionOutput& output, Instant now);
  void pause(Nanoseconds length, Instant now) { pause_until_ = now.boot + length; }
  void back_off(Instant now);
  void send_all(SessionOutput& output, AttemptId attempt, const Request& request) const;
  [[nodiscard]] OpId draw_op();

  // session_acquire.cpp: wanting the lock
  [[nodiscard]] Operation granting(GrantChange grant, Instant now);
  void start_acquire(SessionOutput& output, Instant now);
  void start_evict(SessionOutput& output, const EvictionBasis& basis, Instant now);
  void on_grant(SessionOutput& output, const Chosen& chosen, Instant now);
  void on_grant_declined(SessionOutput& output, const DeclinedBy& declined, Instant now);
  void on_grant_failed(SessionOutput& output, const Refused* refused, Instant now);
  void on_busy(SessionOutput& output, const Record& record, Instant now);
  void report_busy(SessionOutput& output, const Record& record, Instant now);
  void look(SessionOutput& output, Instant now);
  void on_look_reply(SessionOutput& output, std::size_t server, bool answered, Instant now);
  void on_look_failed(SessionOutput& output, Instant now);
  void hasten(Instant now);
  [[nodiscard]] bool is_blocked_by(const Record& record) const;
  [[nodiscard]] bool has_reservation() const;
  [[nodiscard]] Record without_lapsed(Record record) const;

  // session_queue.cpp: waiting in line, inheriting the lock, passing it on
  void post(SessionOutput& output, const std::optional<Post>& post);
  [[nodiscard]] bool is_far_back() const;
  [[nodiscard]] Nanoseconds time_to_next_look(const Record& record) const;
  void check_sleep(SessionOutput& output, std::size_t server, AttemptId attempt, bool answered,
                   Instant now);
  void look_within(Nanoseconds limit, Instant now);
  void sweep_queue(SessionOutput& output);
  void send_removal(SessionOutput& output, bool awaits_replies, Instant now);
  void continue_release(SessionOutput& output, Instant now);
  void on_ticket_withdrawn(SessionOutput& output, Instant now);
  [[nodiscard]] bool has_left_without_write() const;
  [[nodiscard]] Nanoseconds delay_of_rank() const;
  [[nodiscard]] Nanoseconds turn(Instant now);
  bool inherit(SessionOutput& output, Instant now);
  [[nodiscard]] ReleaseSpec release_spec(OpId op, std::vector<Ticket> waiting) const;
  [[nodiscard]] ChangeFunction passing_on(OpId op, PassingChange change, Instant now) const;

  // session_hold.cpp: having it, and giving it up
  void renew(SessionOutput& output, Instant now);
  void on_beat_reply(SessionOutput& output, Renewals::Beat& beat, std::size_t server,
                     const Reply& reply, Instant now);
  void on_sign(SessionOutput& output, Renewals::Beat& beat, std::size_t server, Renewals::Sign sign,
               Instant now);
  [[nodiscard]] bool is_undisturbed() const;
  [[nodiscard]] bool is_of_another(const State& state) const;
  void on_repaired(SessionOutput& output, std::size_t server, const Answer& answer);
  SessionOutput start_storing(HolderChange change, Instant now, bool lengthens = false);
  void start_confirm(SessionOutput& output, Instant now);
  void on_confirmed(SessionOutput& output, const Chosen& chosen, Instant now);
  [[nodiscard]] ReleaseEvidence* release_evidence();
  void start_release(SessionOutput& output, Instant now);
  void on_released(SessionOutput& output, const Chosen& chosen);
  void lose(SessionOutput& output, std::string why, bool expired = false);
  bool lapse(SessionOutput& output, Instant now);

  // session_agree.cpp: what others say by the record
  bool heed(SessionOutput& output, Instant now);
  void hear(SessionOutput& output, const Boxed<Plea>& plea, bool newer);
  void skip_done_job(SessionOutput& output, const Record& record, Instant now);
  void give_up(SessionOutput& output, Event why, Instant now);
  [[nodiscard]] bool is_passed_over() const;

  // session_amend.cpp: changes made on purpose, by the holder or by others
  void start_hand_over(SessionOutput& output, Instant now);
  void start_amend(SessionOutput& output, Instant now);

  SessionSetup setup_;
  Random random_;
  std::variant<Nothing, Acquiring, HandingOver, Releasing, Viewing, Amending> task_;

  Proposer proposer_;
  AttemptId side_attempt_;    // of messages that are not the proposer's
  std::optional<Poll> look_;  // at all servers, under way
  LockView view_;
  PlaceInLine place_;

  FencingToken token_;
  Ballot granted_at_;  // newest ballot at which this client knows itself chosen as a holder
  Value record_;       // the value chosen there
  Renewals renewals_;
  OpId undisturbed_;  // of record_, if the latest answer was to a heartbeat and brought no news
  std::optional<Sticky> sticky_;        // this session's own, for anything
  std::optional<Sticky> plain_sticky_;  // saved by an earlier process: for the plain release only
  std::optional<Storing> storing_;      // not known to be chosen yet
  std::optional<DoneJob> done_;         // to be stored with the release
  std::optional<JobOutcome> outcome_;   // The release stores this.
  WallTime wall_time_{};
  std::set<OpId> heard_;       // pleas
  std::optional<OpId> newer_;  // the latest newer one that it knows; nothing: not asked yet
  Listed listed_ = Listed::no;
  OpId proposed_grant_;
  bool has_sent_fast_ = false;
  bool may_write_late_ = false;  // A request to the only server has had an unknown outcome.
  // How many grants there were by the last of this client's; nothing: an earlier process had that.
  std::optional<std::uint32_t> last_grant_ = 0;

  // Moments on the boot clock.
  std::optional<Nanoseconds> attempt_started_;  // of the proposal or look under way
  std::optional<Nanoseconds> last_heard_by_;    // then the proposer goes on with a majority
  std::optional<Nanoseconds> pause_until_;
  Nanoseconds round_trip_{};  // of the latest phase that got its majority
  Nanoseconds reply_jitter_{};
  std::uint32_t conflicts_ = 0;
};

}  // namespace dexlock
