#include "cli/agent/agent_locks.hpp"

#include <algorithm>

#include "client/api/enclosing_holds.hpp"
#include "client/api/server_condition.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/monotonic_clock.hpp"
#include "os/process/memory_limit.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr milliseconds kEndLimit{60'000};  // for what nobody waits for any more
// Some children only serve the program, and exit right after it.
constexpr milliseconds kChildrenLimit{1'000};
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

bool may_be_any(const ChildWaits::Running& running) {
  return !running || !running->listed.empty() || !running->orphans.empty();
}

std::string first_name_of(const Lease& lease) { return lease.tokens().begin()->first; }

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
  lock.requested_at = monotonic_time();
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
  lock.first_child_start = current_start_time();
  if (unwanted) {
    give_back(id, kEndLimit, tell_cancelled);
    return;
  }
  const TimeLeft left = time_left(lock);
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
  const TimeLeft left = time_left(lock);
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

void AgentLocks::on_observer_refused(AgentId id, const Error& error) {
  if (observed_.erase(id) > 0) {
    postponed_.erase(id);
    output_.put(refused_event(id, error));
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
    lock->second.followers.send({});
    output_.put(lost_event(id, why));
  } else {
    lock->second.early_loss = why;
  }
}

bool AgentLocks::is_held(AgentId id, const Lock& lock) const {
  return lock.lease && !lock.afterwards && !child_waits_.contains(id);
}

AgentLocks::Lock* AgentLocks::held(AgentId id, AgentId lock) {
  const auto found = locks_.find(lock);
  if (found == locks_.end() || !is_held(lock, found->second)) {
    output_.put(refused_event(
        id, {Errc::bad_argument, "no lock is held with the id " + std::to_string(lock)}));
    return nullptr;
  }
  return &found->second;
}

void AgentLocks::forget(AgentId id) {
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

void AgentLocks::carry_out(AgentId id, const AbandonRequest& request) {
  if (held(id, request.lock) != nullptr) {
    abandon(request.lock, [this, id] { output_.put(plain_event("abandoned", id)); });
  }
}

void AgentLocks::carry_out(AgentId id, const FollowRequest& request) {
  if (Lock* const lock = held(id, request.lock)) {
    const auto added = lock->followers.add(request.path);
    lock->followers.send(lock->lease->holds() ? time_left(*lock).deadline : milliseconds(0));
    output_.put(added ? plain_event("following", id) : refused_event(id, added.error()));
  }
}

void AgentLocks::carry_out(AgentId id, const ExitingRequest& /*request*/) {
  exiting_ = true;
  output_.put(plain_event("noted", id));
}

void AgentLocks::give_back(AgentId id, TimeLimit limit,
                           std::function<void(const Result<void>&)> done) {
  if (locks_.at(id).followers.send({})) {
    return abandon(id, [done = std::move(done)] {
      done(fail(Errc::bad_argument,
                "the lock was not released, because its command is still running; it will expire"));
    });
  }
  when_unused(id, [this, id, limit, done = std::move(done)] {
    const auto over = [this, id, done](const Result<void>& released) {
      forget(id);
      done(released);
    };
    async_release_lease(std::move(locks_.at(id).lease), limit, here_, over);
  });
}

void AgentLocks::release_after_children(AgentId id, ReleaseRequest request) {
  const Lock* const lock = held(id, request.lock);
  if (lock == nullptr) {
    return;
  }
  request.after_children = false;
  const auto then = [this, id, request](bool ended) {
    ended || request.done ? carry_out(id, request) : carry_out(id, AbandonRequest{request.lock});
  };
  const std::uint64_t granted = lock->first_child_start;
  if (const auto why = child_waits_.add(request.lock,
                                        {.name = first_name_of(*lock->lease),
                                         .granted = granted,
                                         .since = granted,
                                         .counts_daemons = false,
                                         .then = then},
                                        children_.running(granted))) {
    output_.put(deferred_event(id, request.lock, *why));
  }
}

ChildWaits::Running AgentLocks::running_children() {
  std::optional<std::uint64_t> oldest;
  for (const auto& [id, lock] : locks_) {
    if (lock.lease) {
      oldest = std::min(oldest.value_or(lock.first_child_start), lock.first_child_start);
    }
  }
  return oldest ? children_.running(*oldest) : std::nullopt;
}

void AgentLocks::carry_out(AgentId id, const ReleaseRequest& request) {
  if (request.after_children) {
    release_after_children(id, request);
  } else if (request.unless_children && !request.done && may_be_any(running_children())) {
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
        limit.least = std::max(limit.least, time_left(*lock).remaining);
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
    output_.put(remaining_event(id, request.lock, time_left(*lock)));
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
  auto observed = observe_leader(
      request.name,
      [this, id, here = here_](const std::optional<Leader>& leader) {
        here([this, id, leader] { on_leader(id, leader); });
      },
      [this, id, here = here_](const Error& error) {
        here([this, id, error] { on_observer_refused(id, error); });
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
  std::vector<std::pair<AgentId, TimeLeft>> deadlines;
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
    const TimeLeft left = time_left(lock->second);
    // Without a renewal it moves as well, by the drift of clocks that time has taken back.
    if (left.deadline > lock->second.deadline + lock->second.timeout / 100) {
      lock->second.deadline = left.deadline;
      lock->second.followers.send(lock->second.deadline);
      deadlines.emplace_back(id, left);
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

std::optional<nanoseconds> AgentLocks::watch_children() {
  const auto due = child_waits_.check();
  return locks_.empty() || ending_ ? due
                                   : std::min(due.value_or(nanoseconds::max()), children_.track());
}

bool AgentLocks::depends_on_ending() {
  const ChildWaits::Running running = running_children();
  return !exiting_ && std::ranges::any_of(locks_, [&](const auto& entry) {
    const Lock& lock = entry.second;
    return lock.lease && !lock.reports_exit && (lock.has_stop_timeout || may_be_any(running));
  });
}

void AgentLocks::end(Ending ending, std::uint64_t open_at) {
  ending_ = true;
  observed_.clear();
  reservations_.cancel_all();
  child_waits_.give_up_at(boot_time() + kChildrenLimit);
  std::vector<AgentId> held_ones;
  for (auto& [id, lock] : locks_) {
    lock.stop.request_stop();
    if (is_held(id, lock)) {
      held_ones.push_back(id);
    }
  }
  const ChildWaits::Running running = running_children();
  for (const AgentId id : held_ones) {
    const auto finish = [this, id](bool has_work_ended) {
      if (!has_work_ended) {
        abandon(id, [] {});
        return;
      }
      give_back(id, kEndLimit, [this](const Result<void>& released) {
        // A lock that was already lost needs no release.
        last_release_failed_ |= !released && released.error().code != Errc::lease_lost;
      });
    };
    const Lock& lock = locks_.at(id);
    // A program that continues looks after the children that it had before the lock. It may also
    // have started its next command by now.
    const bool continues = ending == Ending::closed && !lock.reports_exit && !exiting_;
    if (ending == Ending::forked || (lock.has_stop_timeout && !continues && !exiting_)) {
      finish(false);
    } else {
      ChildWaits::Wait wait{
          .name = first_name_of(*lock.lease), .granted = lock.first_child_start, .then = finish};
      if (continues) {
        wait.since = lock.first_child_start;
        wait.before = open_at;
      }
      child_waits_.add(id, std::move(wait), running);
    }
  }
}

}  // namespace dexlock
