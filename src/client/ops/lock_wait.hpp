// The caller's wait for a lock: its time limit, the reason that on_wait receives, and the outcome.
//
// Invariants:  the first outcome counts, and `done` receives it from the event loop.
// Threads:     the event loop's.
#pragma once

#include "client/ops/lock_request.hpp"
#include "client/ops/pending_outcome.hpp"
#include "client/ops/permanent_refusal.hpp"

namespace dexlock {

class LockWait {
 public:
  // `admission` is the request's place among the operations that this process has not started yet.
  LockWait(const LockRequest& request, const Admission::Entry& admission)
      : request_(request), admission_(admission) {}

  // Returns false if the request has been stopped already, or exceeds a limit of the configuration.
  [[nodiscard]] bool start(Completion<void> done);
  void stop();  // Only this function may be called before start().
  void refuse(Error why) { outcome_->settle(std::unexpected(std::move(why))); }
  // Ends the wait after on_busy(). If no holder is known to be working, the error is an outage.
  void refuse_as_busy(const std::string& why);
  // Returns false if the wait has already ended.
  [[nodiscard]] bool grant();
  // These end the wait and return true if the servers can never grant the request: they keep no
  // queue although it needs one, or too many have errors that an administrator must correct. A
  // waiter whose credentials have worked tolerates those errors for a while.
  [[nodiscard]] bool refuses_fifo();
  [[nodiscard]] bool refuses_servers();
  // This does the same for a semaphore that has more permits than its holders could take.
  [[nodiscard]] bool refuses_semaphore();
  // Passes `refusal` to `done`. With `strict_busy`, a failed test write may make it an outage.
  void verify_refusal(Error refusal, Completion<void> done);

  // Returns true if a command has to wait until the server has announced its timeouts. The limits
  // start over afterward. `again` is then called in a moment, and must repeat this call.
  [[nodiscard]] bool awaits_announcement(std::function<void()> again);

  // Replaces the time limit. The new one counts from now.
  void set_limit(std::chrono::milliseconds limit);
  // The limit does not run out between these two calls.
  void pause_limit();
  void resume_limit() { limit_timer_.set(paused_limit_); }
  // A single try without a limit of its own gets one, which applies until on_admitted().
  void limit_single_try();
  void on_admitted();

  // Reports why the request is waiting. A timeout gives the same reason.
  void set_reason(Waiting waiting);
  // Returns a description of the holders. With `keeps_waiting`, that becomes the reason.
  [[nodiscard]] std::string on_busy(const Busy& busy, bool keeps_waiting);
  // These end a single try. Others wait through an outage, or a temporary closure like a freeze.
  void on_closed(const Closed& closed);
  void on_outage(const std::string& why);
  void on_fault();  // A request to one server has failed.

  [[nodiscard]] bool is_pending() const { return !outcome_->settled(); }
  [[nodiscard]] SteadyTime started_at() const { return started_at_; }
  [[nodiscard]] const std::string& reason() const { return reason_; }
  [[nodiscard]] bool is_blocked() const { return is_blocked_; }
  // Returns what is left of the caller's own limit, or zero if the caller has set none.
  [[nodiscard]] std::chrono::milliseconds time_left() const;

 private:
  [[nodiscard]] bool awaits_new_credentials();
  [[nodiscard]] bool refuses_permanent_error();
  void note_obstacle(Obstacle obstacle, std::string why);
  void warn_of_obstacle();
  void check_connections();
  void on_limit();
  void report(Waiting waiting) const;
  [[nodiscard]] Error timeout_error() const;

  const LockRequest& request_;
  const Admission::Entry& admission_;
  const LeaseOptions& options_ = request_.options;
  Cluster& cluster_ = request_.cluster;
  std::optional<PendingOutcome> outcome_;
  std::shared_ptr<PendingOutcome> verified_refusal_;
  SteadyTime started_at_;
  SteadyTime paused_limit_;
  SteadyTime first_refusal_{};  // These two describe the latest series of refusals.
  SteadyTime last_refusal_ = SteadyTime::min();
  std::string reason_;
  // The request is waiting for this instead of a holder. The string explains it.
  std::optional<std::pair<Obstacle, std::string>> obstacle_;
  std::optional<Obstacle> warned_of_;
  PermanentRefusal permanent_refusal_{request_.engine};
  bool reason_is_outage_ = false;
  bool is_blocked_ = false;  // The latest refusal was due to a stand-in.
  bool is_stopped_ = false;
  bool is_in_last_try_ = false;
  std::function<void()> after_announcement_;
  Timer announcement_timer_{request_.runtime, [this] {
                              const auto again = after_announcement_;  // The call replaces it.
                              again();
                            }};
  Timer limit_timer_{request_.runtime, [this] { on_limit(); }};
  Timer silence_timer_{request_.runtime, [this] { check_connections(); }};
  Timer warning_timer_{request_.runtime, [this] { warn_of_obstacle(); }};
};

}  // namespace dexlock
