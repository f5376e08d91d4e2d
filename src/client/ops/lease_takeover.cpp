// How a lease with a limit on its wait takes over from a dead holder.
//
// A client may evict a holder only after watching it for a whole lease. A client that gives up
// sooner and keeps no state between runs, as in a container, would never get that far. Such a lease
// therefore sets its limit aside while the lock servers report that the holder has stopped sending
// heartbeats. Their report only decides whether to wait. It is never a reason to evict.
#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/ops/lease_loop.hpp"
#include "client/ops/lost_writes.hpp"
#include "protocol/lease/timing.hpp"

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

void LeaseLoop::ask_if_dead(const Record& record, std::function<void(bool)> answer) {
  const bool keeps_limits = is_limited_failover_wait(cluster_.config(), record);
  quiet_ = std::make_unique<QuietHolders>(
      cluster_, name_, record, [this, keeps_limits, answer = std::move(answer)](bool dead) {
        if (!taken_ && !given_up_ && !acquiring_->settled()) {
          answer(dead && !keeps_limits);
        }
      });
}

void LeaseLoop::find_dead_on_this_host(const Record& record, std::function<void()> none) {
  if (!dead_) {
    dead_ = std::make_unique<DeadHolders>(engine_, name_, [this] {
      const bool is_idle = (options_.try_once && !outlasts_) || queue_ == Queue::checking;
      if (is_idle && !given_up_ && !taken_) {
        queue_ = Queue::open;
        ask();
      }
    });
  }
  dead_->look(record, std::move(none));
}

// A single try does not wait for a live holder, but it waits until a dead one may be evicted.
void LeaseLoop::outlast(const Record& record, const std::string& why) {
  if (record.is_free() || driver_->session().is_kept_out(record)) {
    settle(fail(Errc::held_by_other, why));
    return;
  }
  ask_if_dead(record, [this, why](bool dead) {
    if (!dead) {
      settle(fail(Errc::held_by_other, why));
    } else if (!std::exchange(outlasts_, true)) {
      shown_when_quiet_ = driver_->session().states();
      driver_->acquire(Patience::wait);
    }
  });
}

// The session has begun to leave the queue. The holder is checked once it has left.
void LeaseLoop::on_queue_full() {
  const bool may_be_dead = !blocking_.is_free() && blocking_.gate.state == GateState::open &&
                           !driver_->session().is_kept_out(blocking_) &&
                           holder_tokens(blocking_) != checked_for_queue_;
  if (may_be_dead) {
    checked_for_queue_ = holder_tokens(blocking_);
    queue_ = Queue::leaving;
  } else {
    refuse_for_full_queue();
  }
}

void LeaseLoop::check_holder_of_full_queue() {
  queue_ = Queue::checking;
  dead_.reset();  // A search that is under way would not report back here.
  find_dead_on_this_host(blocking_, [this] {
    ask_if_dead(blocking_, [this](bool dead) {
      if (!dead) {
        refuse_for_full_queue();
        return;
      }
      queue_ = Queue::open;
      suspend_limits(blocking_);
      ask();
    });
  });
}

void LeaseLoop::refuse_for_full_queue() {
  on_turned_away({Errc::line_full, "the queue is full: " + last_reason_});
}

// A host with saved state adds up its observations over several calls, so its limit stays strict.
void LeaseLoop::extend_short_wait(const Record& record) {
  if (!options_.wait || options_.try_once || prepared_.seen || record.is_free() ||
      record.gate.state != GateState::open || driver_->session().is_kept_out(record) ||
      queue_ != Queue::open || std::exchange(checked_for_wait_, true) ||
      wait_left() >= time_to_take_over(record, runtime_)) {
    return;
  }
  ask_if_dead(record, [this, record](bool dead) {
    if (dead) {
      suspend_limits(record);
    }
  });
}

void LeaseLoop::suspend_limits(const Record& record) {
  presumed_dead_ = holder_tokens(record);
  shown_when_quiet_ = driver_->session().states();
  driver_->set_waiting_max(std::nullopt);
  if (options_.wait && !prepared_.seen) {
    limit_wait(std::max(wait_left(), time_to_take_over(record, runtime_)));
  }
}

// The limits apply again when the holder turns out to be alive, or another client has taken over.
void LeaseLoop::restore_limits(const Record& record) {
  if (presumed_dead_.empty() || record.find(prepared_.setup.claim.client) != nullptr) {
    return;
  }
  const bool is_listed = std::ranges::any_of(
      presumed_dead_, [&](FencingToken token) { return record.find(token) != nullptr; });
  if (is_listed && !show_life(record, shown_when_quiet_, driver_->session().states())) {
    return;
  }
  presumed_dead_.clear();
  driver_->set_waiting_max(job_.waiting_max);
  if (options_.wait) {
    limit_wait(wait_left());
  }
}

std::chrono::milliseconds LeaseLoop::wait_left() const {
  using std::chrono::milliseconds;
  const auto waited = std::chrono::floor<milliseconds>(runtime_.steady_now() - asked_at_);
  return options_.wait.value_or(waited) > waited ? *options_.wait - waited : milliseconds(0);
}

void LeaseLoop::limit_wait(std::chrono::milliseconds limit) {
  if (!acquiring_->settled()) {
    acquiring_->expire_after(limit, [this] { return not_in_time(); });
  }
}

}  // namespace dexlock
