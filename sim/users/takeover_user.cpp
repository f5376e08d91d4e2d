#include "sim/users/takeover_user.hpp"

#include <chrono>
#include <utility>

namespace dexlock::sim {

TakeoverUser::TakeoverUser(Host& host, Role role) : RunUser(host), role_(role) {
  use_locks({kLockName});
  sharing_.permits = 1;
  host.keeps_state = is_service();
  next_step_ = is_service() ? kAtOnce : within(2 * terms_.lease);
}

void TakeoverUser::on_user_timer() {
  next_step_.reset();
  if (!process_ && work_.on) {
    next_step_ = true_moment(work_.limit) + kAtOnce;  // The work of a killed job is still running.
  } else if (!process_) {
    start_job();
  } else {  // Only the victim sets its timer while it has a process.
    satisfied_ = true;
    kill();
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
  if (role_ == Role::victim) {
    next_step_ = within(terms_.lease);
  }
  run_command({.duration = is_service() ? std::nullopt : std::optional(up_to(terms_.lease / 20))});
}

void TakeoverUser::on_released() {
  exit_process();
  next_step_ = satisfied_ ? std::nullopt : std::optional(within(2 * terms_.lease));
}

}  // namespace dexlock::sim
