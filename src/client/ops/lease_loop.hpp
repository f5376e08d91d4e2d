// Keeps one lease on the loop of its connections: acquires, renews, stores, releases.
//
// Invariants:  nothing of the holder's is called after close(); what a call reports by `done` it
//              reports once.
// Threads:     the loop's, except for the constructor. Never does: block.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/engine/engine.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/ops/dead_holders.hpp"
#include "client/ops/lease_facts.hpp"
#include "client/ops/lease_preparation.hpp"
#include "client/ops/pending_outcome.hpp"
#include "client/ops/quiet_holders.hpp"
#include "dexlock/job.hpp"
#include "dexlock/lease.hpp"

namespace dexlock {

class LeaseLoop final : public Engine::User, public std::enable_shared_from_this<LeaseLoop> {
 public:
  using Done = Completion<void>;

  // The engine must exist until close() has been called.
  LeaseLoop(Engine& engine, std::shared_ptr<const LeaseContext> context,
            LeasePreparation preparation, LeaseOptions options, JobOptions job,
            std::shared_ptr<LeaseFacts> facts);

  void acquire(Done done);
  void stop_waiting();  // also before acquire()
  // `send` starts a change of the record. Changes run one at a time, in the order of the calls.
  using SendChange = std::function<void(LockDriver&)>;
  void write(SendChange send, TimeLimit limit, Done done);
  void note_outcome(JobOutcome outcome);
  // `job_done`: so it says, too.
  void release(TimeLimit limit, bool job_done, Done done);
  // Reports `refusal`, or the outage that has only made the lock look busy.
  void verify_refusal(Error refusal, Done done);
  // The engine finishes a release that has not been confirmed yet.
  void close();
  // Until close(): a function, or the mark of its work.
  [[nodiscard]] bool keeps_of_holder() const {
    return options_.on_wait || options_.on_lost || options_.work || job_.on_wanted ||
           job_.on_keys_dropped;
  }

 private:
  void on_ready() override;
  void on_fatal(const Error& error) override { settle(std::unexpected(error)); }
  void on_change(std::size_t server) override;
  bool settle_refusal();
  void request_admission();
  void start_driver();
  void send_release(bool job_done);
  void leave_release_to_engine();
  bool refuses_fifo();
  void ask();

  // These are in lease_replace.cpp.
  [[nodiscard]] OpId request_id() const { return OpId{prepared_.setup.claim.client.text}; }
  void request_to_replace();
  void on_request_recorded(const Record& record);
  void address_deferred_request(const Record& record);
  [[nodiscard]] bool is_superseded_in(const Record& record) const;
  void on_superseded(const Plea& newer);

  // These are in lease_takeover.cpp.
  void ask_if_dead(const Record& record, std::function<void(bool)> answer);
  void find_dead_on_this_host(const Record& record, std::function<void()> none);
  void outlast(const Record& record, const std::string& why);
  void on_queue_full();
  void check_holder_of_full_queue();
  void refuse_for_full_queue();
  void extend_short_wait(const Record& record);
  void suspend_limits(const Record& record);
  void restore_limits(const Record& record);
  [[nodiscard]] std::chrono::milliseconds wait_left() const;
  void limit_wait(std::chrono::milliseconds limit);

  // These are in lease_delays.cpp.
  [[nodiscard]] OperationDeadline deadline_for(TimeLimit limit) const;
  [[nodiscard]] bool is_grant_too_old() const;
  bool repeats_slow_try();
  void note_belief(const Belief& belief);
  void publish_problems();
  [[nodiscard]] Error with_causes(Errc code, const std::string& text) const;

  void on_event(const Event& event);
  void on_granted(const Granted& granted);
  void on_renewed();
  void take_over();
  void tell_pleas();
  bool ends_with_store();
  void on_lost(std::string why);
  void start_next_write();
  void on_stored(Result<void> outcome);
  void abandon_write();
  void on_released(const Released& released);
  void on_turned_away(Error why);
  void on_busy(const Busy& busy);
  void on_closed(const Closed& closed);
  void on_no_quorum();
  void on_fault();
  void has_no_majority(const std::string& why);
  void on_alarm();

  void schedule_renewal();
  void settle(Result<void> outcome) { acquiring_->settle(std::move(outcome)); }
  void settle_release(Result<void> outcome);
  void waits(Waiting waiting);
  void report_wait(Waiting waiting);
  void remember();
  [[nodiscard]] Error not_in_time();
  // Calls `task` from the loop, unless this lease is closed first.
  void later(void (*task)(LeaseLoop&));

  Engine& engine_;
  Runtime& runtime_;
  Cluster& cluster_;
  std::shared_ptr<const LeaseContext> context_;
  std::string name_;
  std::string seen_file_;  // for what this host has seen of the lock
  LeaseOptions options_;
  JobOptions job_;
  bool asks_first_ = false;  // whoever has the lock to stop, before it asks for it
  std::shared_ptr<LeaseFacts> facts_;
  LockDriverOptions prepared_;
  std::unique_ptr<LockDriver> driver_;
  RenewalSchedule::Entry renewal_;
  Timer renewal_overdue_{runtime_, [this] { publish_problems(); }};
  LocalQueues::Entry local_place_;
  Admission::Entry admission_;
  std::unique_ptr<DeadHolders> dead_;    // once it has found the lock held
  std::unique_ptr<QuietHolders> quiet_;  // the latest question to the servers
  bool outlasts_ = false;                // it tries once, but the holder seems to be dead
  std::vector<std::optional<State>> shown_when_quiet_;
  std::string last_reason_;
  bool lacks_majority_ = false;  // `last_reason_` is an outage, not another holder.
  std::string remembered_;       // as it was written
  bool taken_ = false;
  bool given_up_ = false;
  bool stopped_ = false;
  std::vector<Wanted> pleas_;  // not told yet
  std::optional<PendingOutcome> acquiring_;
  struct Write {
    SendChange send;
    TimeLimit limit;
    Done done;
  };
  std::list<Write> queued_writes_;
  std::unique_ptr<PendingOutcome> storing_;
  std::shared_ptr<PendingOutcome> verifying_;
  std::list<PendingOutcome> releasing_;
  std::optional<Result<void>> released_;
  bool job_done_ = false;
  bool queued_job_done_ = false;  // The release that waits for admission records the job.
  std::size_t keys_to_drop_ = 0;  // Recording the job drops this many old keys.

  Nanoseconds started_;               // This is a time on the boot clock.
  bool requested_ = false;            // The request to replace the holder is recorded.
  bool request_is_deferred_ = false;  // A freeze or a reservation kept it from stopping the holder.
  OperationHandle addressing_;

  // A lease that finds the queue full leaves it, and then checks whether the holder is dead.
  enum class Queue { open, leaving, checking };
  Queue queue_ = Queue::open;
  Record blocking_;  // With `waiting_max`, this is the latest record that made the lease wait.
  std::vector<FencingToken> checked_for_queue_;
  bool checked_for_wait_ = false;
  std::vector<FencingToken> presumed_dead_;  // The limits are suspended while these hold the lock.
  SteadyTime asked_at_;
};

}  // namespace dexlock
