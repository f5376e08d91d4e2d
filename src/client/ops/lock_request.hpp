// One request for one lock: what the caller has asked for, and how far the request has come.
//
// Threads: a request is prepared on the caller's thread, because the event loop must not access
//          files. From then on, it belongs to the event loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/engine/engine.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/ops/lease_facts.hpp"
#include "client/ops/operation_deadline.hpp"
#include "dexlock/job.hpp"

namespace dexlock {

struct LeaseContext {
  ClientContext client;
  std::string who;          // This is who_text() without a command.
  std::string command{};    // Only `dex-lock run` has a command_fingerprint().
  bool takes_turns = true;  // See ignore_turns_on_plain_servers().
};

struct LeasePreparation {
  ClientId client;
  std::string seen_file;  // The name under which this host saves what it has seen of the lock.
  std::optional<SeenLock> seen;
  bool has_saved_state = false;            // Otherwise `seen` is empty, or comes from this call.
  std::vector<std::uint64_t> enclosing{};  // See enclosing_holds().
};

// Also marks the holder on this host if `options` say where its work runs.
[[nodiscard]] LeasePreparation prepare_lease(Engine& engine, const LeaseContext& context,
                                             const LeaseOptions& options,
                                             std::string_view job_key = {});

// A request is given up when the caller releases it, or when it is turned away. Any phase can lead
// to `closed`, which is final.
enum class RequestPhase {
  starting,     // The request waits in this process for the group and for its turn.
  acquiring,    // The driver asks the servers for the lock. The lease has not begun yet.
  holding,      // The lease has begun. A lost lease stays in this phase until it is released.
  canceled,     // The request was given up while starting, so it has sent nothing.
  withdrawing,  // The request was given up while acquiring, or was canceled and then got a driver.
  releasing,    // The request was given up while holding.
  closed,
};

// LeaseKeeper owns the request. Its parts may call the driver, but they change no field.
struct LockRequest {
  using enum RequestPhase;

  Engine& engine;
  LeaseOptions options;
  JobOptions job;
  LockDriverOptions prepared;
  bool has_saved_state;                  // This host had saved state for the lock before the call.
  std::shared_ptr<LeaseFacts> facts;     // It exists in every phase except `closed`.
  std::unique_ptr<LockDriver> driver{};  // It exists in the phases that has_driver() lists.
  std::weak_ptr<void> keeper{};          // A posted task uses this to keep all the parts alive.
  // The caller may hold the lock already, with one of these tokens.
  std::vector<std::uint64_t> enclosing{};
  RequestPhase phase = starting;
  Runtime& runtime = engine.runtime();
  Cluster& cluster = engine.cluster();

  [[nodiscard]] const std::string& name() const { return prepared.name; }
  [[nodiscard]] const Session& session() const { return driver->session(); }
  [[nodiscard]] bool is_waiting() const { return phase == starting || phase == acquiring; }
  [[nodiscard]] bool was_granted() const { return phase == holding || phase == releasing; }
  [[nodiscard]] bool is_given_up() const {
    return phase == canceled || phase == withdrawing || phase == releasing;
  }
  [[nodiscard]] bool has_driver() const {
    return phase == acquiring || phase == holding || phase == withdrawing || phase == releasing;
  }
  // Returns true if the caller is among the holders of `record`, and can join them once more.
  [[nodiscard]] bool is_nested_in(const Record& record) const;
  // Returns the deadline for a write or a release that starts now.
  [[nodiscard]] OperationDeadline deadline_for(TimeLimit limit) const;

  // Calls `task` from the event loop, unless the request is closed first.
  template <class Task>
  void later(Task task) const {
    runtime.post([this, kept = keeper.lock(), task] {
      if (has_driver()) {
        task();
      }
    });
  }
};

[[nodiscard]] LockRequest make_lock_request(Engine& engine, const LeaseContext& context,
                                            LeasePreparation preparation, LeaseOptions options,
                                            JobOptions job);

}  // namespace dexlock
