// Drives one session over the cluster: reads the clock, saves, sends, wakes, and passes events on.
//
// Invariants:  what a session wants saved is saved before what it wants sent leaves; if it cannot
//              be saved, nothing is sent.
// Threads:     the event loop's.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/engine/cluster.hpp"
#include "client/engine/timer.hpp"
#include "client/host/host_memory.hpp"
#include "os/alive.hpp"
#include "protocol/session/session.hpp"

namespace dexlock {

struct LockDriverOptions {
  std::string name;
  // The driver adds what depends on the servers, and turns off what they do not support.
  SessionSetup setup;
  std::optional<SeenLock> seen;  // what this host saw before
};

class LockDriver final : private GroupFollower {
 public:
  struct Handlers {
    std::function<void(const Event&)> on_event;
    std::function<bool(const Saved&)> save;  // It may be empty, and returns false if it fails.
    // A request has failed or timed out. The session may retry it without reporting an event.
    std::function<void()> on_fault = {};
  };

  // Requires: the cluster's group is known.
  LockDriver(Cluster& cluster, const LockDriverOptions& options, Handlers handlers);
  ~LockDriver() override;

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] const ClientId& client() const { return client_; }
  void set_handlers(Handlers handlers) { handlers_ = std::move(handlers); }
  // A paused driver handles replies, but sets no timer and therefore repeats no attempt.
  void set_paused(bool paused);
  void resume(const Saved& saved) { session_.resume(saved); }
  void acquire(Patience patience);
  [[nodiscard]] bool request_last_try();
  void ignore_waiters() { carry_out(session_.ignore_waiters(input_time())); }
  void renew() { carry_out(session_.renew(input_time())); }
  void store(std::string text) { carry_out(session_.store(std::move(text), input_time())); }
  void mark_fenced(FencingToken departed) {
    carry_out(session_.mark_fenced(departed, input_time()));
  }
  void answer(std::string text) { carry_out(session_.answer(std::move(text), input_time())); }
  void mark_start() { carry_out(session_.mark_start(input_time())); }
  void lengthen() { carry_out(session_.lengthen(input_time())); }
  void set_waiting_max(std::optional<std::size_t> limit) { session_.set_waiting_max(limit); }
  void set_outcome(JobOutcome outcome) { session_.set_outcome(std::move(outcome)); }
  void amend_on_release(Alter amendment) { session_.amend_on_release(std::move(amendment)); }
  void release();
  void finish();  // as Session::finish()
  void hand_over(std::optional<ClientId> heir) {
    carry_out(session_.hand_over(heir, input_time()));
  }
  void view() { carry_out(session_.view(input_time())); }
  void amend(Amendment amendment) { carry_out(session_.amend(std::move(amendment), input_time())); }

  // To be called when a server has greeted: only now is it known which one it is.
  void recall(std::size_t server);

  // Adds this client's own hold to seen(). If the client crashes, the next one on this host then
  // does not have to begin its observation from scratch.
  void observe_own_hold();

  // By what was seen earlier a holder is dead, if servers agree that have not greeted yet.
  [[nodiscard]] bool awaits_witness(const Record& record) const;

  [[nodiscard]] const Session& session() const { return session_; }
  [[nodiscard]] SeenLock seen() const;
  // Returns true if a server has answered, and none has denied the first write.
  [[nodiscard]] bool has_had_access() const;

 private:
  friend class JointRenewal;

  void ask_anew();
  void on_new_members() override;
  void on_connected(std::size_t server) override;
  [[nodiscard]] Instant now_() const { return cluster_.runtime().now(); }
  // Returns the time for an input of the session, and passes the wall clock and the servers' delay
  // on to it. The delay matters only to a client that may have to queue.
  [[nodiscard]] Instant input_time(bool may_queue = true);
  void carry_out(const SessionOutput& output);
  void watch();
  void schedule_timer();
  void on_timer();
  [[nodiscard]] bool postpone_poll();

  Cluster& cluster_;
  std::string name_;
  ClientId client_;
  Nanoseconds lease_;
  std::optional<SeenLock> remembered_;
  bool set_back_ = false;    // the servers know less than was remembered
  bool wants_news_ = false;  // as soon as it has to wait
  bool listens_;             // and while it holds the lock
  bool is_paused_ = false;
  Handlers handlers_;
  Session session_;
  std::shared_ptr<const Requester> asker_;  // of the present members
  Timer timer_;
  Nanoseconds wakes_at_{};                    // The timer was set for this time on the boot clock.
  std::optional<SteadyTime> poll_urgent_at_;  // This is set while a poll is postponed.
  Alive alive_;                               // last: it ends first
};

[[nodiscard]] WallTime wall_time_of(const Runtime& runtime);

// The shortest lease that anybody may ask for.
inline constexpr std::chrono::milliseconds kShortestLease{100};
// A caller waits this long for fast servers to confirm a release whose outcome is not reported.
inline constexpr std::chrono::milliseconds kTidyLimit{1'000};

}  // namespace dexlock
