#include "sim/users/crowd_user.hpp"

#include <chrono>
#include <utility>

namespace dexlock::sim {

CrowdUser::CrowdUser(Host& host, Role role, std::shared_ptr<Pipeline> pipeline,
                     std::shared_ptr<std::weak_ptr<Process>> shared)
    : RunUser(host),
      role_(role),
      pipeline_(std::move(pipeline)),
      shared_(std::move(shared)),
      next_step_(within(sim_.scenario.lease)) {
  use_locks(pipeline_->names);
  if (role == Role::admitted) {
    sharing_.permits = 1;
    ++pipeline_->awaited;
  } else {
    sharing_ = {};
  }
}

std::string CrowdUser::state_text() const {
  return role_ == Role::admitted ? "waiting for a free permit" : "waiting for the whole lock";
}

void CrowdUser::on_user_timer() {
  next_step_.reset();
  if (has_job_) {
    finish_command();
  } else if (work_.on) {
    next_step_ = true_moment(work_.limit) + kAtOnce;  // The work of a killed job is still running.
  } else if (!sim_.healed || is_last_round_) {
    start_job();
  } else {
    is_last_round_ = pipeline_->stage >= Pipeline::Stage::end;
    const bool queues_last = is_last_round_ && role_ == Role::admitted;
    next_step_ = within(std::chrono::milliseconds(300)) + std::chrono::seconds(queues_last ? 1 : 0);
  }
}

void CrowdUser::start_job() {
  const auto common = shared_->lock();
  adopt(common && common->alive() ? common : host_.spawn());
  *shared_ = process_;
  has_job_ = true;
  request({.names = names_, .options = {.command = role_ == Role::namesake ? " reserve" : ""}});
}

void CrowdUser::on_granted() {
  if (is_last_round_ && !std::exchange(satisfied_, true) && role_ == Role::admitted) {
    --pipeline_->awaited;
  }
  const bool is_endless = role_ == Role::namesake && !sim_.healed;
  run_command({.duration = is_endless ? std::nullopt : std::optional(up_to(terms_.lease / 20))});
}

void CrowdUser::on_released() {
  has_job_ = false;
  next_step_ = satisfied_ ? std::nullopt
                          : std::optional(within(sim_.healed ? kAtOnce : sim_.scenario.think_max));
}

}  // namespace dexlock::sim
