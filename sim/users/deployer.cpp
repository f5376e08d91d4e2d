#include "sim/users/deployer.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace dexlock::sim {

Deployer::Deployer(Host& host, std::shared_ptr<Deployments> all)
    : RunUser(host), all_(std::move(all)), next_step_(within(sim_.scenario.think_max)) {
  use_locks({kLockName});
}

std::string Deployer::state_text() const {
  return (is_waiting_ ? "waiting to deploy " : "past deploying ") + std::to_string(rank_);
}

std::optional<Nanoseconds> Deployer::user_timer() const {
  return sim_.healed && !process_ ? std::nullopt : next_step_;
}

void Deployer::on_user_timer() {
  if (work_.on) {
    next_step_ = true_moment(work_.limit) + kAtOnce;  // The work of a killed run is still running.
  } else {
    start_run();
  }
}

void Deployer::start_run() {
  adopt(host_.spawn());
  LeaseRequest asked{.names = names_};
  const bool is_latest = chance(sim_.scenario.latest_share);
  asked.job.latest = is_latest;
  asked.job.replace = !is_latest;
  // Builds finish out of order, so a later run can have a lower number.
  rank_ = (all_->are_numbered ? within(sim_.scenario.think_max) : sim_.now()).count();
  if (all_->are_numbered) {
    asked.job.order = static_cast<std::uint64_t>(rank_);
  }
  all_->started.insert(rank_);
  asked.job.on_wanted = [this, &process = *process_](const Wanted& wanted) {
    process.post([this, &process, wanted] {  // This comes after the report of the grant.
      if (process.alive() && lease_) {
        on_wanted(wanted);
        rearm();
      }
    });
  };
  is_waiting_ = true;
  next_step_.reset();
  note("starts deployment " + std::to_string(rank_));
  request(std::move(asked));
  if (is_latest) {
    all_->with_latest.insert(who_);
  }
}

void Deployer::on_wanted(const Wanted& wanted) {
  if (all_->with_latest.contains(wanted.who)) {
    sim_.findings.add(sim_.now(), "replace", wanted.who + " uses --latest, but stops " + name_);
  }
  check_that_newer_run_exists();
  deliver_request(wanted);
}

// A client derives its start time from the age of its run, which a drifting clock measures.
std::int64_t Deployer::clock_error() const {
  return all_->are_numbered ? 0 : 1'000'000 + sim_.now().count() / 1'000'000 * 4 * kWideDriftPpm;
}

void Deployer::check_that_newer_run_exists() {
  const auto first = all_->started.lower_bound(rank_ - clock_error());
  if (std::next(first) == all_->started.end()) {
    sim_.findings.add(sim_.now(), "replace", name_ + " has the newest run, but had to give way");
  }
}

void Deployer::on_granted() {
  is_waiting_ = false;
  const bool completes = sim_.scenario.pipelines != 0 || chance(300'000);
  run_command({.duration = completes ? std::optional(up_to(sim_.scenario.hold_max)) : std::nullopt,
               .is_replaceable = true});
}

void Deployer::on_command_started() {
  if (rank_ + clock_error() < all_->newest_begun) {
    sim_.findings.add(sim_.now(), "replace", name_ + " deploys an older run over a newer one");
  }
  if (sim_.checkers.lock(kLockName).was_superseded(who_, FencingToken{lease_->token()})) {
    sim_.findings.add(sim_.now(), "replace", name_ + " deploys although a newer run was waiting");
  }
  all_->newest_begun = std::max(all_->newest_begun, rank_);
  sim_.counts.add(Seen::latest_runs, all_->with_latest.count(who_));
}

void Deployer::on_refused(const Error& error) {
  if (error.code == Errc::superseded) {
    sim_.counts.add(Seen::turned_away);
    check_that_newer_run_exists();
  }
  on_released();
}

void Deployer::on_released() {
  exit_process();
  is_waiting_ = false;
  next_step_ = within(sim_.scenario.think_max);
}

}  // namespace dexlock::sim
