// The base of the operations that work on one lock for a limited time. An operation is a sequence
// of steps. Each step has its own deadline, and begins once the group is known.
//
// Threads: the event loop's.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/engine/async_operation.hpp"
#include "client/engine/engine.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/host/owner_state.hpp"
#include "client/ops/hurry_timer.hpp"
#include "client/ops/operation_deadline.hpp"

namespace dexlock {

class LockOperation : public AsyncOperation, private Engine::User {
 public:
  ~LockOperation() override { engine_.leave(*this); }

 protected:
  struct Step {
    TimeLimit limit;
    std::function<void()> begin = {};
    std::function<void(const Event&)> on_event = {};  // Receives the events of the driver.
    std::function<void()> on_change = {};             // The state of a server has changed.
    bool ends_if_hopeless = false;
    bool ends_if_refused = false;  // This is implied by `ends_if_hopeless`.
    Nanoseconds silence{};         // See OperationDeadline.
    // For this long, servers that time out do not make the step hopeless. A limit that may grow
    // also lasts this long if the first handshakes are still awaited.
    Nanoseconds awaits_slow_servers{};
  };
  // `ended` is true if end_step() was called before the deadline.
  using Then = std::function<void(bool ended)>;

  // An operation with a driver needs what this host has seen of the lock. One that only reads the
  // record does not.
  enum class Memory { load, ignore };
  LockOperation(Engine& engine, std::string name, Memory memory = Memory::load);

  // Calls `then` from the event loop when the step is over. It may destroy this operation.
  void run_step(Step step, Then then);
  void end_step() { finish_step(true); }
  // Ends the step, and records the error if it is the first.
  void fail_step(Error error);
  // Ends the step if a majority reports an error that the user must correct.
  void check_refusals();
  void set_step_limit(TimeLimit limit);
  // Replaces silent connections in time for a reply within `limit`. See GroupDiscovery::hurry().
  void hurry_within(Nanoseconds limit) {
    hurry_.start(limit);
    hurry_.hurry();
  }
  // Another client may have formed the group since an earlier operation received the handshakes.
  // Returns true if any of them has to be repeated for that reason.
  bool renew_old_handshakes();
  // Calls `task` from the event loop, unless this operation is destroyed first.
  void later(Runtime::Task task);

  // Drives the lock for an owner, whose state is saved before every request.
  LockDriver& drive(Claim claim, Terms terms, Nanoseconds step, std::string who,
                    const OwnerState& state, std::string reservation_key = {});
  // Drives the lock for a client that does not want it. With `queues`, that client may pass the
  // lock on to the next waiter.
  LockDriver& drive_as_bystander(bool queues = true);
  // Runs a step in which the driver releases the lock.
  void run_release_step(TimeLimit limit, Then then);
  // Destroys the driver, and forgets any error that concerned only this lock.
  void drop_driver();
  // Saves what the driver has seen of the lock, for later calls on this host.
  void remember_seen();
  // Gives the next driver these observations instead of the saved ones.
  void set_seen(std::optional<SeenLock> seen) { seen_ = std::move(seen); }

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] Engine& engine() const { return engine_; }
  [[nodiscard]] Cluster& cluster() const { return engine_.cluster(); }
  [[nodiscard]] Runtime& runtime() const { return engine_.runtime(); }
  [[nodiscard]] SteadyTime started_at() const { return started_; }
  [[nodiscard]] Instant now() const { return runtime().now(); }
  [[nodiscard]] LockDriver* driver() const { return driver_.get(); }
  [[nodiscard]] const std::optional<Error>& error() const { return error_; }
  [[nodiscard]] bool is_hopeless() const;
  // Returns error() if there is one, and otherwise the reason why no majority has answered.
  [[nodiscard]] Error failure() const;

 private:
  void on_ready() override;
  void on_fatal(const Error& error) override { fail_step(error); }
  void on_change(std::size_t server) override;

  [[nodiscard]] std::vector<std::size_t> old_handshakes() const;
  void enter_engine();
  void check_deadline();
  void check_servers();
  [[nodiscard]] bool may_be_slow() const;
  void finish_step(bool ended);
  LockDriver& drive(const LockDriverOptions& options, std::function<bool(const Saved&)> save);

  Engine& engine_;
  std::string name_;
  Memory memory_;
  SteadyTime started_;
  std::optional<SeenLock> seen_;
  std::unique_ptr<LockDriver> driver_;
  Step step_{};
  Then then_;  // It is set while a step is running.
  std::optional<OperationDeadline> deadline_;
  Timer timer_;
  Timer slow_servers_{runtime(), [this] { check_servers(); }};
  HurryTimer hurry_{cluster()};
  std::optional<Error> error_;
  bool is_entering_ = false;
  bool is_ready_ = false;
  Alive alive_;
};

// Returns the error for a lock to which two clients with one identity have written.
[[nodiscard]] Error cloned_client_error();

}  // namespace dexlock
