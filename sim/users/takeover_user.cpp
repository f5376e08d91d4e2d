#include "sim/users/takeover_user.hpp"

#include <chrono>
#include <utility>

namespace dexlock::sim {

TakeoverUser::TakeoverUser(Host& host, Role role) : LeaseHolder(host), role_(role) {
  use_locks({kLockName});
  sharing_.permits = 1;
  host.keeps_state = is_service();
  next_step_ = is_service() ? kAtOnce : within(2 * terms_.lease);
}

void TakeoverUser::on_own_timer() {
  next_step_.reset();
  if (!process_ && work_.on) {
    next_step_ = true_moment(work_.limit) + kAtOnce;  // The work of a killed job is still running.
  } else if (!process_) {
    start_job();
  } else if (role_ == Role::victim) {
    satisfied_ = true;
    kill();
  } else {
    finish();
  }
}

void TakeoverUser::start_job() {
  adopt(host_.spawn());
  LeaseRequest asked{.names = names_};
  if (role_ == Role::tries) {
    asked.options.try_once = true;
  } else if (role_ == Role::waits) {
    asked.options.wait = std::chrono::ceil<std::chrono::milliseconds>(
        between(sim_.random, terms_.lease / 3, terms_.lease * 2 / 3));
  } else if (role_ == Role::never_queues) {
    asked.job.waiting_max = 0;
  }
  request(std::move(asked));
}

void TakeoverUser::on_granted() {
  satisfied_ = !is_service() && sim_.healed;
  if (!lease_->holds() || must_stop() || is_paused()) {
    finish();
    return;
  }
  if (role_ != Role::survivor) {
    next_step_ = within(is_service() ? terms_.lease : terms_.lease / 20);
  }
  begin_work(lease_->tokens());
}

void TakeoverUser::on_work_stopped() {
  if (lease_) {
    finish();
  }
}

void TakeoverUser::finish() {
  end_work();
  next_step_.reset();
  release();
}

void TakeoverUser::on_released() {
  exit_process();
  next_step_ = satisfied_ ? std::nullopt : std::optional(within(2 * terms_.lease));
}

}  // namespace dexlock::sim
