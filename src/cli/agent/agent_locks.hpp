// What a program has asked `dex-lock agent` for: its locks, and what it observes.
//
// Invariants:  each request is answered once. A lock that is lost stays here until the program
//              gives it back: only then its work has surely stopped, and others need not wait.
// Threads:     one, which also runs the calls in the inbox; the library speaks by way of that.
// Never does:  wait for a lock server, or for whoever reads the output.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "cli/agent/agent_events.hpp"
#include "cli/agent/agent_request.hpp"
#include "cli/agent/agent_reservations.hpp"
#include "cli/agent/agent_streams.hpp"
#include "cli/agent/child_waits.hpp"
#include "cli/agent/followers.hpp"
#include "cli/agent/program_children.hpp"
#include "client/api/async_calls.hpp"
#include "dexlock/election.hpp"
#include "dexlock/lease.hpp"
#include "os/call_inbox.hpp"

namespace dexlock {

class AgentLocks {
 public:
  // `program`: who holds a lock that no command is named for.
  AgentLocks(std::shared_ptr<CallInbox> inbox, AgentOutput& output, std::string program,
             ProgramChildren& children);

  void obey(AgentRequest request);

  // Tells which locks are held for longer than it was told. When it should be called next, by
  // boot_time(). It must also be called after the output has been written.
  std::optional<std::chrono::nanoseconds> tell_deadlines();

  // Follows the program's children while that matters, and returns the boot time of the next call.
  std::optional<std::chrono::nanoseconds> watch_children();

  enum class Ending {
    closed,  // The program has closed the input, and is still running.
    gone,    // It has exited, or no longer reads its events.
    forked,  // It has exited, and a child of it has the input open.
  };
  // Returns true if end() would treat a lock differently after `closed` and after `gone`.
  [[nodiscard]] bool depends_on_ending();
  // Withdraws all requests, and releases the locks whose work has ended. The others expire.
  // Children with a start time before `open_at` are known to have begun while the input was open.
  void end(Ending ending, std::uint64_t open_at);
  // Returns true if all that is left are locks that wait for children.
  [[nodiscard]] bool only_waits_for_children() const {
    return child_waits_.size() > 0 && child_waits_.size() == left();
  }
  [[nodiscard]] std::size_t left() const {
    return locks_.size() + reads_ + reservations_.names() + reservations_.unreserving();
  }
  // Returns true if end() has given up on a lock, which then stays held until its lease expires.
  [[nodiscard]] bool last_release_failed() const { return last_release_failed_; }

 private:
  struct Lock {
    std::stop_source stop;                // ends the wait for it
    std::optional<AgentId> cancelled_by;  // with the answer to that still to come
    std::unique_ptr<Lease> lease;         // nothing: it is waited for, or being given back
    std::uint64_t serial = 0;             // Unlike its ID, this is never used again.
    std::size_t names = 1;
    std::chrono::milliseconds timeout{};
    bool reports_exit = false;
    bool has_stop_timeout = false;
    std::chrono::milliseconds deadline{};     // as told
    std::chrono::nanoseconds granted_at{};    // This is by boot_time().
    std::uint64_t first_child_start = 0;      // This is the same moment as a process's start time.
    std::chrono::nanoseconds requested_at{};  // This is by monotonic_time().
    std::string told_wait;
    Followers followers;
    std::string early_loss;            // told once it is told that it was held
    int calls = 0;                     // Requests that are using the lease...
    std::function<void()> afterwards;  // ... and what waits for their end
  };
  using Outcome = Result<std::unique_ptr<Lease>>;

  void carry_out(AgentId id, AcquireRequest request);
  void carry_out(AgentId id, const ReleaseRequest& request);
  void carry_out(AgentId id, const CancelRequest& request);
  void carry_out(AgentId id, const RemainingRequest& request);
  void carry_out(AgentId id, const StoreValueRequest& request);
  void carry_out(AgentId id, const ReadValueRequest& request);
  void carry_out(AgentId id, const FencedRequest& request);
  void carry_out(AgentId id, const ObserveRequest& request);
  void carry_out(AgentId id, const AnswerRequest& request);
  void carry_out(AgentId id, const AbandonRequest& request);
  void carry_out(AgentId id, const ExitingRequest& request);
  void carry_out(AgentId id, const FollowRequest& request);
  void carry_out(AgentId id, ReserveLockRequest request);
  void carry_out(AgentId id, UnreserveRequest request);
  void carry_out(AgentId id, const ListReservationsRequest& request);
  void carry_out(AgentId id, const LastJobRequest& request);
  void carry_out(AgentId id, const InspectRequest& request);

  void on_wait(AgentId id, const Waiting& waiting);
  void on_acquired(AgentId id, Outcome outcome);
  void on_announced(AgentId id, std::uint64_t serial, std::string& event);
  void on_leader(AgentId id, const std::optional<Leader>& leader);
  void on_observer_refused(AgentId id, const Error& error);
  void on_wanted(AgentId id, const Wanted& wanted);
  void on_lost(AgentId id, const std::string& why);

  // These return false after refusing the request `id`.
  bool admit_locks(AgentId id, std::size_t count);
  bool admit_call(AgentId id);
  // The lock that is held, or nothing after a refusal.
  Lock* held(AgentId id, AgentId lock);
  void forget(AgentId id);
  // Calls `action` once no request uses the lease.
  void when_unused(AgentId id, std::function<void()> action);
  void abandon(AgentId id, std::function<void()> done);
  [[nodiscard]] ChildWaits::Running running_children();
  void release_after_children(AgentId id, ReleaseRequest request);
  [[nodiscard]] bool is_held(AgentId id, const Lock& lock) const;
  static TimeLeft time_left(const Lock& lock) { return left_of(*lock.lease, lock.requested_at); }
  void look_later(AgentId id, const Lock& lock);
  void give_back(AgentId id, TimeLimit limit, std::function<void(const Result<void>&)> done);
  // Starts a request that uses a lease, and keeps the lease until the request has completed.
  void use_lease(AgentId id, AgentId lock, std::string event,
                 const std::function<void(Lease&, ResultHandler)>& start);

  std::shared_ptr<CallInbox> inbox_;
  AgentOutput& output_;
  std::string program_;
  ProgramChildren& children_;
  ChildWaits child_waits_{children_};
  Executor here_;
  AgentReservations reservations_{output_, here_};
  std::map<AgentId, Lock> locks_;
  std::map<AgentId, std::unique_ptr<Election>> observed_;
  std::set<std::pair<std::chrono::nanoseconds, AgentId>> looks_;  // when to look at which deadline
  // While the output is full, only the latest event of each observer is kept.
  std::map<AgentId, std::string> postponed_;
  std::uint64_t serials_ = 0;
  std::size_t names_ = 0;  // This counts the names of all entries in `locks_`.
  std::size_t calls_ = 0;  // This counts the requests that are using a lease.
  std::size_t reads_ = 0;  // This counts the records that are being read.
  bool exiting_ = false;
  bool ending_ = false;
  bool last_release_failed_ = false;
};

}  // namespace dexlock
