#include "sim/users/lease_holder.hpp"

#include <algorithm>
#include <utility>

#include "client/host/who_text.hpp"

namespace dexlock::sim {

void LeaseHolder::request(LeaseRequest asked) {
  INVARIANT(process_ && !lease_ && !is_requesting_);
  is_requesting_ = true;
  withdrawal_ = {};
  note("asks");
  note_request();
  sim_.checkers.lock(asked.names.front()).idle.on_asks(number_, sim_.now());

  LeaseSource source = process_->lease_source();
  if (!takes_turns()) {
    auto context = std::make_shared<LeaseContext>(*source.context);
    context->takes_turns = false;
    source.context = std::move(context);
  }
  LeaseOptions& options = asked.options;
  options.name = asked.names.front();
  options.timeout = terms_.lease;
  options.stop_timeout = terms_.stop;
  options.sharing = sharing_;
  options.fifo = !sim_.scenario.sticky_promises && sim_.scenario.queues &&
                 !sim_.planted(Plant::release_asks_nobody);
  if (sim_.planted(Plant::reservation_key_unchecked)) {
    for (const Reservation& reserved : sim_.checkers.lock(options.name).newest().reservations) {
      options.reservation_key = reserved.key;
    }
  }
  options.command = std::to_string(sim_.next_number()) + options.command;
  options.on_lost = while_current([this](const std::string& why) {
    note("has lost the lock: " + why);
    sim_.counts.add(Seen::losses);
    on_lost(why);
  });
  who_ = with_command(source.context->who, options.command);
  if (!asked.job.once.empty()) {
    sim_.checkers.lock(options.name).jobs.on_requested(who_, asked.job.once);
  }
  if ((sim_.planted(Plant::lease_from_reply) || sim_.planted(Plant::following_renews)) &&
      std::exchange(hooked_process_, process_->number()) != process_->number()) {
    process_->after_each_task.emplace_back([this] { track_lease(); });
  }

  auto done = [this, &process = *process_](Result<LeasePointer> outcome) {
    if (process.alive()) {
      on_outcome(std::move(outcome));
      rearm();
    } else if (outcome) {
      (*outcome)->abandon();
    }
  };
  if (asked.shape == Shape::one) {
    source.start_acquire(std::move(options), std::move(asked.job), withdrawal_.get_token(), done);
  } else if (asked.shape == Shape::all) {
    source.start_acquire_all(std::move(options), asked.names, withdrawal_.get_token(), done);
  } else {
    source.start_acquire_any(std::move(options), asked.names, withdrawal_.get_token(), done);
  }
}

// Clients that take turns rarely compete for a ballot, which would hide some injected bugs.
bool LeaseHolder::takes_turns() const { return sim_.plant == Plant::none; }

void LeaseHolder::on_outcome(Result<LeasePointer> outcome) {
  is_requesting_ = false;
  if (!outcome) {
    ++requests_;
    check_error(outcome.error());
    note_given_up();
    if (sim_.planted(Plant::withdrawal_given_up)) {
      process_->lease_source().engine->engine().pending_releases().clear();
    }
    sim_.checkers.lock(names_.front()).idle.on_gives_up(number_, sim_.now());
    withdrawal_.stop_requested() ? on_released() : on_refused(outcome.error());
    return;
  }
  lease_ = std::move(*outcome);
  clients_.clear();
  known_start_ = Nanoseconds::min();
  for (const auto& [name, token] : lease_->tokens()) {
    LockCheckers& lock = sim_.checkers.lock(name);
    lock.idle.on_has(number_, sim_.now());
    if (const auto client = lock.on_granted(who_, FencingToken{token})) {
      clients_.emplace_back(name, *client);
    }
    if (lease_->holds()) {  // Otherwise the process was paused before it could report the grant.
      check_grant(name, token);
    }
  }
  track_lease();
  work_.limit = work_limit();
  check_holds();
  withdrawal_.stop_requested() ? release() : on_granted();
}

void LeaseHolder::note_given_up() {
  const auto is_responsible = [weak = process_->weak_from_this(), clean = has_exited_cleanly_] {
    const auto process = weak.lock();
    return *clean || (process && process->alive());
  };
  for (const std::string& name : names_) {
    sim_.checkers.lock(name).abandoned.on_given_up(who_, is_responsible, sim_.now());
  }
}

void LeaseHolder::exit_normally() {
  const auto process = std::exchange(process_, nullptr);
  if (!process) {
    return;
  }
  const auto exit_if_done =
      [&exiting = *process, &pending = process->lease_source().engine->engine().pending_releases(),
       clean = std::exchange(has_exited_cleanly_, std::make_shared<bool>(false))] {
        if (exiting.alive() && pending.state() != PendingReleases::State::awaited) {
          *clean = pending.state() == PendingReleases::State::none;
          exiting.exit();
        }
      };
  exit_if_done();
  process->after_each_task.emplace_back(exit_if_done);
}

void LeaseHolder::release(bool job_done) {
  if (process_ && (is_requesting_ || lease_)) {
    note_given_up();
  }
  if (is_requesting_) {
    note("gives up");
    withdrawal_.request_stop();
    return;
  }
  if (!lease_) {
    on_released();
    return;
  }
  if (std::exchange(is_releasing_, true)) {
    return;
  }
  note(job_done ? "releases, and its job is done" : "releases");
  for (const auto& [name, client] : clients_) {
    sim_.checkers.lock(name).idle.on_gives_up(number_, sim_.now());
    sim_.checkers.lock(name).on_releasing(client);
  }
  if (job_done) {
    lease_->note_job_done();
  }
  // A set releases its members one by one, so it has to exist even if its process is killed.
  // The callback must not keep it, because a failed release becomes pending only once it is gone.
  const auto set = clients_.size() > 1 ? lease_ : nullptr;
  lease_->start_release(2 * terms_.lease, while_current([this, job_done](const Result<void>& done) {
                          on_release_outcome(done, job_done);
                        }));
}

void LeaseHolder::on_release_outcome(const Result<void>& outcome, bool job_done) {
  if (outcome) {
    note("has released");
    sim_.counts.add(Seen::releases);
    for (const auto& [name, client] : clients_) {
      sim_.checkers.lock(name).on_released(client);
    }
    // The outcome of a shared holder may be overwritten before any record with it is chosen.
    if (sharing_.mode == Sharing::Mode::exclusive && lease_->elapsed() < terms_.lease) {
      for (const auto& [name, token] : lease_->tokens()) {
        sim_.checkers.lock(name).outcomes.on_released(FencingToken{token}, sim_.now());
      }
    }
  } else if (outcome.error().code == Errc::lease_lost &&
             host_.duplicated_at > sim_.now() - terms_.lease) {
    // A real link never delivers the refusal of a duplicate in place of the original's reply.
    note("may have been misled by a duplicate of its release");
  } else if (outcome.error().code == Errc::lease_lost &&
             (!job_done || lease_->elapsed() < terms_.lease) && !sim_.scenario.loses_records() &&
             sim_.scenario.clocks != ClockFaults::unbounded && !sim_.scenario.expects_refusals) {
    sim_.findings.add(sim_.now(), "releases",
                      name_ + " got a false alarm: " + outcome.error().text);
  } else {
    check_error(outcome.error());
  }
  drop_lease();
  on_released();
}

void LeaseHolder::store_value() {
  // The values rise, also as texts.
  const std::string text = std::to_string(1'000'000'000 + sim_.next_number());
  lease_->start_set_value(text, terms_.lease, while_current([this, text](const Result<void>& done) {
                            if (!done || !lease_ || !lease_->holds() || clients_.empty()) {
                              return;
                            }
                            sim_.counts.add(Seen::values_stored);
                            if (sim_.checkers.lock(clients_.front().first).newest().data < text) {
                              sim_.findings.add(sim_.now(), "values",
                                                name_ + " was told that " + text + " is stored");
                            }
                          }));
}

void LeaseHolder::note_outcome(int exit_status, bool succeeded) {
  if (!lease_ || is_releasing_ || !chance(sim_.scenario.outcome_share)) {
    return;
  }
  const std::chrono::milliseconds duration(sim_.random.below(1000));
  const auto ended = std::chrono::floor<WallTime>(host_.wall_now());
  const JobOutcome outcome{.exit_status = exit_status,
                           .succeeded = succeeded,
                           .started = ended - duration,
                           .duration = duration,
                           .host = host_.name()};
  sim_.counts.add(Seen::outcomes);
  for (const auto& [name, token] : lease_->tokens()) {
    sim_.checkers.lock(name).outcomes.on_noted(FencingToken{token}, outcome);
  }
  lease_->note_outcome(outcome);
}

// This runs on the event loop, where the destructor of a lease does not block.
void LeaseHolder::drop_lease() {
  ++requests_;
  is_releasing_ = false;
  if (lease_) {
    lease_->abandon();
    lease_.reset();
  }
}

void LeaseHolder::on_killed() {
  has_exited_cleanly_ = std::make_shared<bool>(false);
  withdrawal_.request_stop();
  is_requesting_ = false;
  drop_lease();
  on_process_lost();
}

void LeaseHolder::track_lease() {
  if (!lease_) {
    return;
  }
  const Instant present = host_.now();
  Nanoseconds elapsed = lease_->elapsed();
  if (sim_.planted(Plant::following_renews) && process_ && process_->latest_epoch.value > 1) {
    elapsed = std::min(elapsed, elapsed_for_holder(process_->followed_at, present));
  }
  const Instant start{present.boot - elapsed, present.raw - elapsed};
  if (!sim_.planted(Plant::lease_from_reply)) {
    work_.start = start;
  } else if (start.boot > known_start_ + std::chrono::milliseconds(1)) {
    known_start_ = start.boot;
    work_.start = present;
  }
}

User::Tokens LeaseHolder::believed() const {
  return lease_ && process_ && process_->alive() && lease_->holds() ? lease_->tokens() : Tokens();
}

Nanoseconds LeaseHolder::true_moment(Nanoseconds since_start) const {
  return host_.clock().when_holder_counts(work_.start, since_start, sim_.now());
}

}  // namespace dexlock::sim
