// Runs a session's proposals and reads, and the pauses between them. It does not know what they are
// for, so it returns their progress to the current phase.
//
// Invariants:  at most one proposal or read is in progress. An attempt ID is used only once.
//              cancel() ends the proposal, the read and the pause, and leaves no timer.
// Threads:     none; the owner serializes calls.
// Never does:  I/O or clock reads. All of a session's random numbers come from its seed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/random.hpp"
#include "protocol/lease/poll.hpp"
#include "protocol/paxos/proposer.hpp"
#include "protocol/session/next_ballot.hpp"
#include "protocol/session/session_events.hpp"
#include "protocol/session/session_setup.hpp"

namespace dexlock {

// A notification has this ID, because it replies to no request.
inline constexpr AttemptId kNotification = UINT32_MAX;

// The step's output has a request that may get a value chosen.
struct SentValue {
  AttemptId attempt = 0;
  Value value;  // It is empty in a fast ballot, where the servers compute the value.
  bool is_fast = false;
};

struct AttemptProgress {
  enum class Read { unchanged, answered, failed };

  std::optional<SentValue> sent{};
  std::optional<Outcome> outcome{};  // The proposal has ended.
  Read read = Read::unchanged;
};

// Returns true if the proposal failed because no majority replied to its prepare.
[[nodiscard]] inline bool lacks_majority(const Outcome& outcome) {
  const auto* refused = std::get_if<Refused>(&outcome);
  return refused != nullptr && !refused->answered;
}

class Attempts {
 public:
  explicit Attempts(const SessionSetup& setup);

  // Requires: not is_busy().
  [[nodiscard]] AttemptProgress propose(SessionStep& step, Operation operation, PromiseUse promise);
  // Sends `request` to all servers, and waits for a majority. Requires: not is_busy().
  void read(SessionStep& step, const Request& request);
  void cancel();
  // Cancels everything, and uses other servers from now on.
  void follow(std::size_t servers, Epoch epoch);
  [[nodiscard]] bool is_busy() const { return !proposer_.idle() || read_; }

  // These send requests whose replies the caller handles, such as heartbeats and posts.
  [[nodiscard]] AttemptId next_id() const { return next_id_; }
  AttemptId draw_id() { return next_id_++; }
  AttemptId send_to_all(SessionStep& step, const Request& request);
  void send_to(SessionStep& step, std::size_t server, Request request);

  // Call this first for every reply.
  void note(const ReceivedReply& reply);
  // Returns true if replies with this ID belong to on_reply().
  [[nodiscard]] bool owns(AttemptId attempt) const;
  [[nodiscard]] AttemptProgress on_reply(SessionStep& step, const ReceivedReply& reply);
  [[nodiscard]] AttemptProgress on_wake(SessionStep& step);
  [[nodiscard]] std::optional<Nanoseconds> wake_at() const;

  void pause(Nanoseconds length, Instant now) { pause_until_ = now.boot + length; }
  void shorten_pause(Nanoseconds limit, Instant now);
  [[nodiscard]] bool is_paused() const { return pause_until_.has_value(); }
  // Returns true once, when the pause is over.
  [[nodiscard]] bool end_pause(Instant now);
  // Reports that no majority is reachable, and pauses before the next attempt.
  void wait_out_outage(SessionStep& step);

  // Pauses after a conflict with another proposer. The first retry is immediate, because its usual
  // cause is an outdated round number. Later pauses are random, and their limit doubles each time.
  void back_off(Instant now);
  // Also skips the rounds that a busy rival will use during the pause.
  void back_off_and_skip_rounds(Instant now);
  void reset_backoff(std::uint32_t conflicts = 0) { conflicts_ = conflicts; }
  [[nodiscard]] std::uint32_t conflicts() const { return conflicts_; }

  [[nodiscard]] OpId draw_op();
  [[nodiscard]] Nanoseconds draw_jitter(Nanoseconds longest);

  [[nodiscard]] NextBallot& next_ballot() { return next_ballot_; }
  [[nodiscard]] const NextBallot& next_ballot() const { return next_ballot_; }
  [[nodiscard]] const Proposer& proposer() const { return proposer_; }
  void start_above(std::uint64_t round) { proposer_.start_above(round); }
  // This is estimated from the latest proposal.
  [[nodiscard]] Nanoseconds round_trip() const { return round_trip_; }
  // Returns true if a request to a single server has had an unknown outcome.
  [[nodiscard]] bool may_write_late() const { return may_write_late_; }
  // An attempt is abandoned after this time.
  [[nodiscard]] Nanoseconds limit() const { return limit_; }
  void set_limit(Nanoseconds limit) { limit_ = limit; }
  void set_reply_jitter(Nanoseconds jitter) { reply_jitter_ = jitter; }

 private:
  [[nodiscard]] AttemptProgress pass_on(SessionStep& step, ProposerOutput produced);
  [[nodiscard]] AttemptProgress end_read(AttemptProgress::Read result);
  [[nodiscard]] std::uint32_t backoff_round_trips() const;

  std::size_t servers_;
  Nanoseconds limit_;
  Nanoseconds outage_pause_;
  Random random_;
  Proposer proposer_;
  NextBallot next_ballot_;
  std::optional<Poll> read_;
  AttemptId next_id_;

  // These are times on the boot clock.
  std::optional<Nanoseconds> started_at_;
  std::optional<Nanoseconds> settle_at_;  // The proposer then stops waiting for the slow servers.
  std::optional<Nanoseconds> pause_until_;

  Nanoseconds round_trip_{};
  Nanoseconds reply_jitter_{};
  std::uint32_t conflicts_ = 0;
  bool may_write_late_ = false;
};

}  // namespace dexlock
