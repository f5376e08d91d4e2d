#include "cli/agent/agent_locks.hpp"

#include <algorithm>

#include "client/api/enclosing_holds.hpp"
#include "client/api/server_condition.hpp"
#include "os/platform/clock.hpp"
#include "os/process/memory_limit.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr milliseconds kEndLimit{60'000};    // for what nobody waits for any more
constexpr std::size_t kDeadlinesMax = 1000;  // in one event

// These limits bound the agent's memory. See docs/reference/limits.md.
constexpr std::size_t kAgentLocksMax = 200'000;
constexpr std::size_t kAgentCallsMax = 30'000;
constexpr std::uint64_t kBytesPerLock = 28'000;  // A waiter needs more than a holder.
constexpr std::uint64_t kBytesReserved = 400'000'000;

// An agent that runs out of memory loses all its locks, so it refuses new ones before that.
std::size_t agent_locks_max() {
  const auto limit = memory_limit();
  if (!limit) {
    return kAgentLocksMax;
  }
  const std::uint64_t usable = *limit - std::min(*limit / 2, kBytesReserved);
  return static_cast<std::size_t>(std::min<std::uint64_t>(kAgentLocksMax, usable / kBytesPerLock));
}

// Locks of one timeout are looked at together, and told of in one event.
constexpr int kLooks = 5;          // in each timeout
constexpr int kLooksTogether = 2;  // those that are due within this part of the time between

}  // namespace

AgentLocks::AgentLocks(std::shared_ptr<CallInbox> inbox, AgentOutput& output, std::string program,
                       ProgramChildren& children)
    : inbox_(std::move(inbox)),
      output_(output),
      program_(std::move(program)),
      children_(children),
      here_([to = inbox_](std::function<void()> call) { to->put(std::move(call)); }) {}

void AgentLocks::obey(AgentRequest request) {
  std::visit([this, id = request.id](auto& what) { carry_out(id, std::move(what)); }, request.what);
}

bool AgentLocks::admit_locks(AgentId id, std::size_t count) {
  if (locks_.contains(id) || observed_.contains(id) || reservations_.is_reserving(id)) {
    output_.put(refused_event(id, {Errc::bad_argument, "this id is already in use"}));
    return false;
  }
  static const std::size_t kMost = agent_locks_max();
  if (names_ + reservations_.names() + observed_.size() + count > kMost) {
    output_.put(refused_event(
        id,
        {Errc::store_busy,
         "a program can hold, wait for or observe at most " + std::to_string(kMost) +
             " locks at a time" +
             (kMost < kAgentLocksMax ? " under its memory limit; raise that limit, or " : "; ") +
             "release some, and then try again"}));
    return false;
  }
  return true;
}

bool AgentLocks::admit_call(AgentId id) {
  if (calls_ + reads_ + reservations_.unreserving() >= kAgentCallsMax) {
    output_.put(refused_event(
        id, {Errc::store_busy, "a program can have at most " + std::to_string(kAgentCallsMax) +
                                   " reads and writes in progress; wait for some to finish, and "
                                   "then try again"}));
    return false;
  }
  return true;
}

void AgentLocks::carry_out(AgentId id, AcquireRequest request) {
  const std::size_t names = std::max(request.any.size(), request.also.size() + 1);
  if (!admit_locks(id, names)) {
    return;
  }
  LeaseOptions& lease = request.lease;
  Lock& lock = locks_[id];
  lock.serial = ++serials_;
  lock.names = names;
  names_ += names;
  lock.timeout = lease.timeout;
  lock.reports_exit = request.reports_exit;
  lock.has_stop_timeout = lease.stop_timeout.count() > 0;
  guarded_ += lock.reports_exit ? 1U : 0U;
  if (lease.command.empty()) {
    lease.command = program_;
  }
  lease.on_wait = [this, id, here = here_](const Waiting& waiting) {
    here([this, id, waiting] { on_wait(id, waiting); });
  };
  lease.on_lost = [this, id, here = here_](const std::string& why) {
    here([this, id, why] { on_lost(id, why); });
  };
  if (request.listens) {
    request.job.on_wanted = [this, id, here = here_](const Wanted& wanted) {
      here([this, id, wanted] { on_wanted(id, wanted); });
    };
  }
  const auto done = [this, id](Outcome outcome) { on_acquired(id, std::move(outcome)); };
  const std::stop_token stop = lock.stop.get_token();
  const ThreadHolds enclosing(parse_named_tokens(request.inside));
  if (!request.any.empty()) {
    async_acquire_any(std::move(lease), request.any, here_, done, stop);
  } else if (!request.also.empty()) {
    async_acquire_all(std::move(lease), request.also, here_, done, stop);
  } else {
    async_acquire_job(std::move(lease), std::move(request.job), here_, done, stop);
  }
}

void AgentLocks::on_wait(AgentId id, const Waiting& waiting) {
  const auto lock = locks_.find(id);
  const std::string now = std::to_string(waiting.before) + ' ' + waiting.name + ' ' + waiting.why;
  if (lock == locks_.end() || lock->second.cancelled_by || lock->second.told_wait == now ||
      output_.full()) {
    return;
  }
  lock->second.told_wait = now;
  output_.put(waiting_event(id, waiting));
}

void AgentLocks::on_acquired(AgentId id, Outcome outcome) {
  Lock& lock = locks_.at(id);
  const auto cancelled_by = lock.cancelled_by;
  const bool unwanted = cancelled_by || ending_;
  const auto tell_cancelled = [this, cancelled_by](const Result<void>&) {
    if (cancelled_by) {
      output_.put(plain_event("cancelled", *cancelled_by));
    }
  };
  if (unwanted || !outcome) {
    output_.put(unwanted ? cancelled_request_event(id) : refused_event(id, outcome.error()));
  }
  if (!outcome) {
    forget(id);
    tell_cancelled({});
    return;
  }
  lock.lease = std::move(*outcome);
  lock.granted_at = boot_time();
  if (unwanted) {
    give_back(id, kEndLimit, tell_cancelled);
    return;
  }
  const TimeLeft left = left_of(*lock.lease);
  lock.deadline = left.deadline;
  output_.put(
      held_event(id, *lock.lease, left),
      [this, id, serial = lock.serial](std::string& event) { on_announced(id, serial, event); });
  if (!lock.early_loss.empty()) {
    output_.put(lost_event(id, lock.early_loss));
  }
}

// The `held` event may have waited for a slow reader, so its deadline may be out of date. Renewals
// are reported from now on, which keeps them from going ahead of this event.
void AgentLocks::on_announced(AgentId id, std::uint64_t serial, std::string& event) {
  const auto found = locks_.find(id);
  if (found == locks_.end() || found->second.serial != serial || !found->second.lease) {
    return;
  }
  Lock& lock = found->second;
  const TimeLeft left = left_of(*lock.lease);
  if (left.remaining.count() > 0 && left.deadline > lock.deadline + lock.timeout / 100) {
    lock.deadline = left.deadline;
    event = held_event(id, *lock.lease, left);
  }
  look_later(id, lock);
}

void AgentLocks::on_leader(AgentId id, const std::optional<Leader>& leader) {
  if (!observed_.contains(id)) {
    return;
  }
  if (output_.full() || postponed_.contains(id)) {
    postponed_[id] = leader_event(id, leader);
  } else {
    output_.put(leader_event(id, leader));
  }
}

void AgentLocks::on_wanted(AgentId id, const Wanted& wanted) {
  if (const auto lock = locks_.find(id); lock != locks_.end() && lock->second.lease) {
    output_.put(wanted_event(id, wanted));
  }
}

void AgentLocks::on_lost(AgentId id, const std::string& why) {
  const auto lock = locks_.find(id);
  if (lock == locks_.end()) {
    return;
  }
  if (lock->second.lease) {
    output_.put(lost_event(id, why));
  } else {
    lock->second.early_loss = why;
  }
}

AgentLocks::Lock* AgentLocks::held(AgentId id, AgentId lock) {
  const auto found = locks_.find(lock);
  if (found == locks_.end() || !found->second.lease || found->second.afterwards) {
    output_.put(refused_event(
        id, {Errc::bad_argument, "no lock is held with the id " + std::to_string(lock)}));
    return nullptr;
  }
  return &found->second;
}

void AgentLocks::forget(AgentId id) {
  guarded_ -= locks_.at(id).reports_exit ? 1U : 0U;
  names_ -= locks_.at(id).names;
  locks_.erase(id);
}

void AgentLocks::when_unused(AgentId id, std::function<void()> action) {
  if (Lock& lock = locks_.at(id); lock.calls == 0) {
    action();
  } else {
    lock.afterwards = std::move(action);
  }
}

void AgentLocks::abandon(AgentId id, std::function<void()> done) {
  when_unused(id, [this, id, done = std::move(done)] {
    abandon_lease(std::move(locks_.at(id).lease));
    forget(id);
    done();
  });
}

void AgentLocks::abandon_unfinished() {
  abandon_if([has_children = children_.any_running()](const Lock& lock) {
    return lock.reports_exit && (has_children || lock.has_stop_timeout);
  });
}

void AgentLocks::abandon_all() {
  abandon_if([](const Lock&) { return true; });
}

void AgentLocks::abandon_if(const std::function<bool(const Lock&)>& may_be_in_use) {
  std::vector<AgentId> unfinished;
  for (const auto& [id, lock] : locks_) {
    if (lock.lease && !lock.afterwards && may_be_in_use(lock)) {
      unfinished.push_back(id);
    }
  }
  for (const AgentId id : unfinished) {
    abandon(id, [] {});
  }
}

void AgentLocks::carry_out(AgentId id, const AbandonRequest& request) {
  if (held(id, request.lock) != nullptr) {
    abandon(request.lock, [this, id] { output_.put(plain_event("abandoned", id)); });
  }
}

void AgentLocks::carry_out(AgentId id, const ExitingRequest& /*request*/) {
  exiting_ = true;
  output_.put(plain_event("noted", id));
}

void AgentLocks::give_back(AgentId id, TimeLimit limit,
                           std::function<void(const Result<void>&)> done) {
  when_unused(id, [this, id, limit, done = std::move(done)] {
    const auto over = [this, id, done](const Result<void>& released) {
      forget(id);
      done(released);
    };
    async_release_lease(std::move(locks_.at(id).lease), limit, here_, over);
  });
}

void AgentLocks::carry_out(AgentId id, const ReleaseRequest& request) {
  if (request.unless_children && !request.done && children_.any_running()) {
    carry_out(id, AbandonRequest{request.lock});
  } else if (const Lock* lock = held(id, request.lock)) {
    auto limit = request.limit;
    if (request.exit_status) {
      const auto duration = std::chrono::floor<milliseconds>(boot_time() - lock->granted_at);
      note_outcome(*lock->lease, {.exit_status = *request.exit_status,
                                  .succeeded = *request.exit_status == 0 && lock->lease->holds(),
                                  .started = std::chrono::system_clock::now() - duration,
                                  .duration = duration});
    }
    if (request.done) {
      note_job_done(*lock->lease);
      if (limit.may_grow()) {  // A finished job may use the rest of its lease.
        limit.least = std::max(limit.least, left_of(*lock->lease).remaining);
      }
    }
    give_back(request.lock, limit, [this, id](const Result<void>& released) {
      output_.put(released ? plain_event("released", id) : refused_event(id, released.error()));
    });
  }
}

void AgentLocks::carry_out(AgentId id, const CancelRequest& request) {
  if (reservations_.cancel(id, request.request)) {
    return;
  }
  if (observed_.erase(request.request) > 0) {
    if (const auto latest = postponed_.extract(request.request)) {
      output_.put(latest.mapped());  // It may be the reply to the request.
    }
    output_.put(plain_event("cancelled", id));
    return;
  }
  const auto lock = locks_.find(request.request);
  const bool waits =
      lock != locks_.end() && !lock->second.lease && lock->second.deadline.count() == 0;
  if (waits && !lock->second.cancelled_by) {
    lock->second.cancelled_by = id;
    lock->second.stop.request_stop();
  } else if (held(id, request.request) != nullptr) {
    give_back(request.request, kEndLimit,
              [this, id](const Result<void>&) { output_.put(plain_event("cancelled", id)); });
  }
}

void AgentLocks::carry_out(AgentId id, const RemainingRequest& request) {
  if (const Lock* lock = held(id, request.lock)) {
    output_.put(remaining_event(id, left_of(*lock->lease)));
  }
}

void AgentLocks::carry_out(AgentId id, const StoreValueRequest& request) {
  use_lease(id, request.lock, "stored", [&](Lease& lease, ResultHandler done) {
    async_set_value(lease, request.value, request.limit, here_, std::move(done));
  });
}

void AgentLocks::carry_out(AgentId id, const FencedRequest& request) {
  use_lease(id, request.lock, "fenced", [&](Lease& lease, ResultHandler done) {
    async_fenced(lease, request.limit, here_, std::move(done));
  });
}

void AgentLocks::carry_out(AgentId id, const AnswerRequest& request) {
  use_lease(id, request.lock, "answered", [&](Lease& lease, ResultHandler done) {
    async_answer_wanted(lease, request.text, request.limit, here_, std::move(done));
  });
}

void AgentLocks::carry_out(AgentId id, const ReadValueRequest& request) {
  if (!admit_call(id)) {
    return;
  }
  ++reads_;
  async_read_value(
      request.name, request.limit, here_,
      [this, id](const Result<std::optional<StoredValue>>& value) {
        --reads_;
        output_.put(value ? value_event(id, *value) : refused_event(id, value.error()));
      });
}

void AgentLocks::carry_out(AgentId id, ReserveLockRequest request) {
  if (admit_locks(id, request.options.any.size() + 1)) {
    reservations_.reserve(id, std::move(request.options));
  }
}

void AgentLocks::carry_out(AgentId id, UnreserveRequest request) {
  if (admit_call(id)) {
    reservations_.unreserve(id, std::move(request));
  }
}

void AgentLocks::carry_out(AgentId id, const ListReservationsRequest& request) {
  if (!admit_call(id)) {
    return;
  }
  ++reads_;
  async_list_reservations(request.name, request.limit, here_,
                          [this, id](const Result<std::vector<LockReservation>>& all) {
                            --reads_;
                            output_.put(all ? reservations_event("reservations", id, *all)
                                            : refused_event(id, all.error()));
                          });
}

void AgentLocks::carry_out(AgentId id, const LastJobRequest& request) {
  if (!admit_call(id)) {
    return;
  }
  ++reads_;
  async_last_job(request.name, request.limit, here_,
                 [this, id](const Result<std::optional<LastJob>>& job) {
                   --reads_;
                   output_.put(job ? last_job_event(id, *job) : refused_event(id, job.error()));
                 });
}

void AgentLocks::carry_out(AgentId id, const InspectRequest& request) {
  if (!admit_call(id)) {
    return;
  }
  ++reads_;
  async_inspect(request.name, request.limit, here_, [this, id](const Result<LockInfo>& lock) {
    --reads_;
    output_.put(lock ? inspected_event(id, *lock) : refused_event(id, lock.error()));
  });
}

void AgentLocks::carry_out(AgentId id, const ObserveRequest& request) {
  if (!admit_locks(id, 1)) {
    return;
  }
  auto observed = Election::observe(request.name,
                                    [this, id, here = here_](const std::optional<Leader>& leader) {
                                      here([this, id, leader] { on_leader(id, leader); });
                                    });
  if (observed) {
    observed_.emplace(id, std::move(*observed));
  } else {
    output_.put(refused_event(id, observed.error()));
  }
}

void AgentLocks::use_lease(AgentId id, AgentId lock, std::string event,
                           const std::function<void(Lease&, ResultHandler)>& start) {
  Lock* const used = held(id, lock);
  if (used == nullptr || !admit_call(id)) {
    return;
  }
  ++calls_;
  ++used->calls;
  start(*used->lease, [this, id, lock, event = std::move(event)](const Result<void>& done) {
    output_.put(done ? plain_event(event, id) : refused_event(id, done.error()));
    --calls_;
    Lock& after = locks_.at(lock);
    if (--after.calls == 0 && after.afterwards) {
      std::exchange(after.afterwards, {})();
    }
  });
}

// A renewal that succeeds at the last moment must still reach the program before its deadline.
void AgentLocks::look_later(AgentId id, const Lock& lock) {
  const nanoseconds usual = nanoseconds(lock.timeout) / kLooks;
  const nanoseconds period =
      std::clamp<nanoseconds>(lock.lease->remaining() / 3, usual / 32, usual);
  const nanoseconds due = boot_time() + period;
  const nanoseconds step = period / kLooksTogether;
  looks_.emplace(due - due % step + step, id);
}

std::optional<nanoseconds> AgentLocks::tell_deadlines() {
  std::vector<std::pair<AgentId, milliseconds>> deadlines;
  const nanoseconds now = boot_time();
  while (!postponed_.empty() && !output_.full()) {
    output_.put(postponed_.extract(postponed_.begin()).mapped());
  }
  while (!looks_.empty() && looks_.begin()->first <= now && output_.has_room_ahead()) {
    const AgentId id = looks_.begin()->second;
    looks_.erase(looks_.begin());
    const auto lock = locks_.find(id);
    if (lock == locks_.end() || !lock->second.lease || !lock->second.lease->holds()) {
      continue;
    }
    const milliseconds deadline = left_of(*lock->second.lease).deadline;
    // Without a renewal it moves as well, by the drift of clocks that time has taken back.
    if (deadline > lock->second.deadline + lock->second.timeout / 100) {
      lock->second.deadline = deadline;
      deadlines.emplace_back(id, deadline);
    } else if (const std::string causes = renewal_problems(*lock->second.lease);
               !causes.empty() && !output_.full()) {
      // The program's deadline passes just before `lost` is sent, so it needs the causes now.
      output_.put(
          overdue_event(id, "no majority of the lock servers confirmed it in time" + causes));
    }
    look_later(id, lock->second);
    if (deadlines.size() == kDeadlinesMax) {
      output_.put_ahead(renewed_event(std::exchange(deadlines, {})));
    }
  }
  if (!deadlines.empty()) {
    output_.put_ahead(renewed_event(deadlines));
  }
  return looks_.empty() || !output_.has_room_ahead() ? std::nullopt
                                                     : std::optional(looks_.begin()->first);
}

void AgentLocks::end() {
  ending_ = true;
  observed_.clear();
  reservations_.cancel_all();
  std::vector<AgentId> held_ones;
  for (auto& [id, lock] : locks_) {
    lock.stop.request_stop();
    if (lock.lease && !lock.afterwards) {
      held_ones.push_back(id);
    }
  }
  for (const AgentId id : held_ones) {
    give_back(id, kEndLimit, [this](const Result<void>& released) {
      // A lock that was already lost needs no release.
      last_release_failed_ |= !released && released.error().code != Errc::lease_lost;
    });
  }
}

}  // namespace dexlock
