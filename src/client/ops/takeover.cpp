#include "client/ops/takeover.hpp"

#include <algorithm>
#include <iterator>

#include "client/ops/lost_writes.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock {
namespace {

// After the observation, an eviction needs its turn in the queue and a few round trips.
constexpr std::chrono::seconds kEvictionMargin{10};

std::vector<FencingToken> holder_tokens(const Record& record) {
  std::vector<FencingToken> tokens;
  std::ranges::transform(record.holders, std::back_inserter(tokens), &Holder::token);
  return tokens;
}

std::chrono::milliseconds time_to_take_over(const Record& record, const Runtime& runtime) {
  Nanoseconds longest{};
  for (const Holder& holder : record.holders) {
    longest = std::max(longest, observation_time(holder.terms, true, runtime.drift_ppm()));
  }
  return std::chrono::ceil<std::chrono::milliseconds>(longest) + kEvictionMargin;
}

}  // namespace

void Takeover::on_busy(const Record& record, const std::string& why) {
  if (request_.job.waiting_max) {
    blocking_ = record;
  }
  if (awaits_overdue(record)) {
    release_dead_on_this_host(record, [] {});
    return;
  }
  restore_limits(record);
  extend_short_wait(record);
  release_dead_on_this_host(record, [this, why, record] {
    if (request_.options.try_once) {
      extend_single_try(record, why);
    }
  });
}

void Takeover::on_queue_full() {
  if (!awaited_marks_.empty()) {
    return;  // The request joins the queue again, this time without a limit.
  }
  if (only_holders_block(blocking_) && holder_tokens(blocking_) != checked_for_queue_) {
    checked_for_queue_ = holder_tokens(blocking_);
    queue_ = Queue::leaving;
  } else {
    refuse_for_full_queue();
  }
}

bool Takeover::checks_full_queue() {
  if (queue_ != Queue::leaving) {
    return false;
  }
  queue_ = Queue::checking;
  local_check_.reset();  // A search that is under way would not report back here.
  release_dead_on_this_host(blocking_, [this] {
    ask_servers_if_dead(blocking_, [this](bool dead) {
      if (!dead) {
        refuse_for_full_queue();
        return;
      }
      queue_ = Queue::open;
      suspend_limits(blocking_);
      ask_();
    });
  });
  return true;
}

bool Takeover::ends_single_try(const Record& record) const {
  return try_waits_ && awaited_marks_.empty() &&
         (is_limited_failover_wait(request_.cluster.config(), record) ||
          request_.session().is_kept_out(record) ||
          show_life(record, states_when_quiet_, request_.session().states()));
}

bool Takeover::awaits_overdue(const Record& record) {
  const bool is_awaiting = !awaited_marks_.empty();
  if (is_awaiting && record.find(request_.driver->client()) != nullptr) {
    return true;
  }
  std::vector<std::string> marks;
  Nanoseconds longest{};
  for (const Reservation& one : record.reservations) {
    if (one.renewal && one.key != request_.options.reservation_key &&
        (is_awaiting ? std::ranges::count(awaited_marks_, one.renewal->mark) > 0
                     : one.is_overdue(wall_time_of(request_.runtime)))) {
      marks.push_back(one.renewal->mark);
      longest = std::max(longest, request_.session().reservation_watch().time_left(
                                      *one.renewal, request_.runtime.now()));
    }
  }
  const auto needed = std::chrono::ceil<std::chrono::milliseconds>(longest) + kEvictionMargin;
  if (marks.empty() || !is_free_without(marks, record) ||
      (!is_awaiting && !may_start_to_await(needed))) {
    if (is_awaiting) {
      stop_awaiting(record);
    }
    return false;
  }
  if (request_.options.wait) {
    wait_.set_limit(std::max(wait_.time_left(), needed));
  }
  if (!is_awaiting) {
    start_to_await(record, std::move(marks));
  }
  return true;
}

// To a fast clock, every renewal is overdue. The caller's limit must still take effect in the end.
bool Takeover::may_start_to_await(Nanoseconds needed) const {
  if (request_.options.try_once || request_.job.waiting_max) {
    return !has_awaited_;
  }
  const auto left = wait_.time_left();
  return request_.options.wait && left < needed && (!has_awaited_ || left.count() > 0);
}

// A holder that has sent no heartbeat yet may have died together with the reservation's owner.
bool Takeover::is_free_without(const std::vector<std::string>& marks, Record record) const {
  std::erase_if(record.reservations, [&](const Reservation& one) {
    return one.renewal && std::ranges::count(marks, one.renewal->mark) > 0;
  });
  if (record.gate.state != GateState::open || request_.session().is_kept_out(record)) {
    return false;
  }
  return awaited_marks_.empty() || compatible(record, request_.prepared.setup.claim) ||
         !show_life(record, states_when_quiet_, request_.session().states());
}

void Takeover::start_to_await(const Record& record, std::vector<std::string> marks) {
  awaited_marks_ = std::move(marks);
  has_awaited_ = true;
  latest_when_overdue_ = latest_token(record, request_.cluster.group()->epoch);
  states_when_quiet_ = request_.session().states();
  presumed_dead_.clear();
  server_check_.reset();
  request_.driver->set_waiting_max(std::nullopt);
  if (request_.options.try_once && !std::exchange(try_waits_, true)) {
    request_.driver->acquire(Patience::wait);
  }
}

// A holder that has been silent all this time may have a lease that is longer than the reservation.
void Takeover::stop_awaiting(const Record& record) {
  awaited_marks_.clear();
  request_.driver->set_waiting_max(request_.job.waiting_max);
  if (request_.options.wait) {
    wait_.set_limit(wait_.time_left());
  }
  if (only_holders_block(record) && record.holders.front().token <= latest_when_overdue_ &&
      !is_limited_failover_wait(request_.cluster.config(), record) &&
      !show_life(record, states_when_quiet_, request_.session().states())) {
    suspend_limits(record);
  }
}

void Takeover::release_dead_on_this_host(const Record& record, std::function<void()> if_none) {
  if (!local_check_) {
    local_check_ = std::make_unique<DeadHolders>(request_.engine, request_.name(), [this] {
      const bool is_idle = !waits_for_holder() || queue_ == Queue::checking;
      if (is_idle && request_.is_waiting()) {
        queue_ = Queue::open;
        ask_();
      }
    });
  }
  local_check_->look(record, std::move(if_none));
}

void Takeover::ask_servers_if_dead(const Record& record, std::function<void(bool)> answer) {
  const bool keeps_limits = is_limited_failover_wait(request_.cluster.config(), record);
  const auto on_report = [this, keeps_limits, answer = std::move(answer)](bool dead) {
    if (wait_.is_pending()) {
      answer(dead && !keeps_limits);
    }
  };
  server_check_ =
      std::make_unique<QuietHolders>(request_.cluster, request_.name(), record, on_report);
}

// A single try does not wait for a live holder, but it waits until a dead one may be evicted.
void Takeover::extend_single_try(const Record& record, const std::string& why) {
  if (record.is_free() && try_waits_ && request_.driver->request_last_try()) {
    return;  // The dead holder has left silent waiters behind.
  }
  if (record.is_free() || request_.session().is_kept_out(record)) {
    wait_.refuse_as_busy(why);
    return;
  }
  ask_servers_if_dead(record, [this, why](bool dead) {
    if (!dead) {
      wait_.refuse_as_busy(why);
    } else if (!std::exchange(try_waits_, true)) {
      states_when_quiet_ = request_.session().states();
      request_.driver->acquire(Patience::wait);
    }
  });
}

// A host with saved state adds up its observations over several calls, so its limit stays strict.
void Takeover::extend_short_wait(const Record& record) {
  if (!request_.options.wait || request_.options.try_once || request_.has_saved_state ||
      !only_holders_block(record) || queue_ != Queue::open ||
      std::exchange(checked_for_wait_, true) ||
      wait_.time_left() >= time_to_take_over(record, request_.runtime)) {
    return;
  }
  ask_servers_if_dead(record, [this, record](bool dead) {
    if (dead) {
      suspend_limits(record);
    }
  });
}

void Takeover::suspend_limits(const Record& record) {
  presumed_dead_ = holder_tokens(record);
  states_when_quiet_ = request_.session().states();
  request_.driver->set_waiting_max(std::nullopt);
  if (request_.options.wait && !request_.has_saved_state) {
    wait_.set_limit(std::max(wait_.time_left(), time_to_take_over(record, request_.runtime)));
  }
}

// The limits apply again when the holder turns out to be alive, or another client has taken over.
void Takeover::restore_limits(const Record& record) {
  if (presumed_dead_.empty() || record.find(request_.driver->client()) != nullptr) {
    return;
  }
  const bool is_listed = std::ranges::any_of(
      presumed_dead_, [&](FencingToken token) { return record.find(token) != nullptr; });
  if (is_listed && !show_life(record, states_when_quiet_, request_.session().states())) {
    return;
  }
  presumed_dead_.clear();
  request_.driver->set_waiting_max(request_.job.waiting_max);
  if (request_.options.wait) {
    wait_.set_limit(wait_.time_left());
  }
}

void Takeover::refuse_for_full_queue() {
  turn_away_(wait_.is_blocked() ? Error{Errc::no_quorum, wait_.reason()}
                                : Error{Errc::line_full, "the queue is full: " + wait_.reason()});
}

bool Takeover::only_holders_block(const Record& record) const {
  return !record.is_free() && record.gate.state == GateState::open &&
         !request_.session().is_kept_out(record);
}

}  // namespace dexlock
