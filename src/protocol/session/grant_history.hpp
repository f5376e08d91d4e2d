// This class records what a client has asked for and been granted, which its release must undo. The
// latest token and record are here because they outlive the lease: a client that has lost its lease
// still has to release the lock. Nothing in this class means that the client holds the lock.
//
// Invariants:  before a request that may make this client a holder is sent, the output asks the
//              driver to save that fact. The saved state also has the latest heartbeat number.
// Threads:     none; the owner serializes calls.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "protocol/session/amendment.hpp"
#include "protocol/session/saved.hpp"
#include "protocol/session/session_events.hpp"

namespace dexlock {

class GrantHistory {
 public:
  explicit GrantHistory(Epoch epoch) : ballot_(zero_ballot(epoch)) {}

  // Continues the history that an earlier process has saved.
  void resume(const Saved& saved, Epoch epoch);
  // Fills in the fields that are saved whether or not the client holds the lock.
  void save_to(Saved& saved) const;

  // The client asks for a new grant.
  void on_request();
  void before_proposing_grant(SessionStep& step, const OpId& op, bool is_fast);
  void before_posting_ticket(SessionStep& step);
  void before_heartbeat(std::uint32_t number) { last_heartbeat_ = number; }
  // The client has received `token` by its own proposal.
  void on_granted(FencingToken token, const Chosen& chosen);
  // The client has received `token` by a handover.
  void on_handover(FencingToken token, const Ballot& ballot, Value record);
  void on_confirmed(const Chosen& chosen);
  void on_released(const Chosen& chosen);

  // Returns true if a record that lists this client may be chosen, now or later.
  [[nodiscard]] bool may_be_listed() const { return listed_ != Listed::no; }
  // The token is 0 after a release, and during a new request.
  [[nodiscard]] FencingToken token() const { return token_; }
  // This is the newest ballot known to have granted, confirmed or released this client's hold.
  [[nodiscard]] const Ballot& ballot() const { return ballot_; }
  // This is the value that was chosen at ballot(). It is empty after a release.
  [[nodiscard]] const Value& record() const { return record_; }
  // This is empty while the token is 0.
  [[nodiscard]] OwnGrant own_grant() const;
  [[nodiscard]] const OpId& proposed_grant() const { return proposed_grant_; }
  [[nodiscard]] bool has_sent_fast() const { return has_sent_fast_; }
  // Returns the record's count of grants when this client last acquired the lock, or nothing if an
  // earlier process acquired it.
  [[nodiscard]] std::optional<std::uint32_t> last_grant_count() const { return last_grant_count_; }
  [[nodiscard]] std::uint32_t last_heartbeat() const { return last_heartbeat_; }

  // The next release stores these results.
  void set_done(DoneJob job) { done_ = std::move(job); }
  void set_outcome(JobOutcome outcome) { outcome_ = std::move(outcome); }
  void set_amendment(Alter amendment) { amendment_ = std::move(amendment); }
  [[nodiscard]] const std::optional<DoneJob>& done() const { return done_; }
  [[nodiscard]] const std::optional<JobOutcome>& outcome() const { return outcome_; }
  [[nodiscard]] const std::optional<Alter>& amendment() const { return amendment_; }

 private:
  // A delayed or repeated ticket or fast request can list the client even after its release.
  enum class Listed { no, until_released, permanently };

  void forget_token();

  Listed listed_ = Listed::no;
  OpId proposed_grant_;
  bool has_sent_fast_ = false;
  std::optional<std::uint32_t> last_grant_count_ = 0;
  std::uint32_t last_heartbeat_ = 0;
  FencingToken token_;
  Ballot ballot_;
  Value record_;
  std::optional<DoneJob> done_;
  std::optional<JobOutcome> outcome_;
  std::optional<Alter> amendment_;
};

}  // namespace dexlock
