// Takes one lock request from its start to its release. The keeper waits for the request's turn in
// this process, creates the driver, and passes each event of the driver to the part that it
// concerns.
//
// Invariants:  only the keeper changes the phase of the request;
//              no function of the holder is called after close(); each `done` is called once.
// Threads:     the event loop's, except for the constructor. It never blocks.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/ops/key_check.hpp"
#include "client/ops/lease_release.hpp"
#include "client/ops/lease_renewal.hpp"
#include "client/ops/lock_wait.hpp"
#include "client/ops/replace_request.hpp"
#include "client/ops/takeover.hpp"
#include "client/ops/write_queue.hpp"

namespace dexlock {

class LeaseKeeper final : public Engine::User, public std::enable_shared_from_this<LeaseKeeper> {
 public:
  // The engine must exist until close() has been called.
  LeaseKeeper(Engine& engine, std::shared_ptr<const LeaseContext> context,
              LeasePreparation preparation, LeaseOptions options, JobOptions job);

  void acquire(Completion<void> done);
  void note_outcome(JobOutcome outcome);
  void amend_on_release(Alter amendment);
  // Also withdraws a request that has failed. With `job_done`, it records the job as done.
  void release(TimeLimit limit, bool job_done, Completion<void> done);
  // The engine finishes a release that has not been confirmed yet.
  void close();

  [[nodiscard]] LockWait& wait() { return wait_; }
  [[nodiscard]] WriteQueue& writes() { return writes_; }
  [[nodiscard]] std::shared_ptr<LeaseFacts> facts() const { return request_.facts; }
  // Returns true if close() has a callback to drop, or the mark of the holder's work to remove.
  [[nodiscard]] bool refers_to_holder() const;

 private:
  void on_ready() override;
  void on_fatal(const Error& error) override { wait_.refuse(error); }
  void on_change(std::size_t server) override;
  void request_admission();
  void start_driver();
  void ask();
  void give_up();
  void turn_away(Error why);

  void on_event(const Event& event);
  void on_granted(const Granted& granted);
  void on_renewed();
  void on_key_checked();
  void give_back(std::optional<Error> why);
  void begin_lease();
  void on_lost(const Lost& lost);
  void on_busy(const Busy& busy);
  void pass_waiters();
  void on_closed(const Closed& closed);
  void on_no_quorum();
  void on_released(const Released& released);
  void save_observations(bool may_postpone = false);
  void write_observations(const SeenLock& seen);

  std::shared_ptr<const LeaseContext> context_;
  std::string seen_file_;  // This host saves what it has seen of the lock under this name.
  std::string saved_;      // This describes what was saved last.
  SteadyTime asked_at_;
  bool has_repeated_try_ = false;
  bool has_postponed_save_ = false;
  LockRequest request_;
  LocalQueues::Entry local_place_;
  Admission::Entry admission_;
  LockWait wait_{request_, admission_};
  ReplaceRequest replace_{request_};
  std::optional<Takeover> takeover_;  // It exists in the same phases as the driver.
  LeaseRenewal renewal_{request_};
  KeyCheck key_check_{request_, wait_, [this] { on_key_checked(); },
                      [this](std::optional<Error> why) { give_back(std::move(why)); }};
  WriteQueue writes_{request_};
  LeaseRelease release_{request_};
};

}  // namespace dexlock
