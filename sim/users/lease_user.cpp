#include "sim/users/lease_user.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace dexlock::sim {

LeaseUser::LeaseUser(Host& host, const std::vector<std::string>& names, SharedProcess shared)
    : RunUser(host), shared_(std::move(shared)) {
  use_locks(names);
  until_ = within(sim_.scenario.think_max);
}

std::string LeaseUser::state_text() const {
  constexpr std::array kAims{"idle", "waiting", "holding", "releasing", "done"};
  return kAims[static_cast<std::size_t>(aim_)];
}

void LeaseUser::on_user_timer() {
  if (aim_ == Aim::idle && is_resting_) {
    until_.reset();
  } else if (aim_ == Aim::idle && work_.on) {
    until_ = true_moment(work_.limit) + kAtOnce;  // The work of a killed process is still running.
  } else if (aim_ == Aim::idle) {
    begin_asking();
  } else if (aim_ == Aim::waiting) {
    aim_ = Aim::releasing;
    until_.reset();
    release();
  } else if (is_running() && lease_->holds()) {
    until_ = within(terms_.lease / 2);
    store_value();
  } else {
    until_.reset();
  }
}

void LeaseUser::rest() {
  aim_ = Aim::idle;
  until_ = within(sim_.healed ? sim_.scenario.lease / 10 : sim_.scenario.think_max);
}

void LeaseUser::find_process() {
  if (auto common = shared_ ? shared_->lock() : nullptr; common && common->alive()) {
    adopt(std::move(common));
  } else if (!process_) {
    adopt(host_.spawn());
    if (shared_) {
      *shared_ = process_;
    }
  }
}

void LeaseUser::begin_asking() {
  const Scenario& scenario = sim_.scenario;
  find_process();
  LeaseRequest asked;
  choose_locks(asked);
  choose_job(asked);
  mark_work(asked.options);
  asked.options.fences = scenario.modes == ModeKind::exclusive && asked.shape == Shape::one &&
                         sim_.fault(scenario.disturbed_runs / 2);
  aim_ = Aim::waiting;
  until_.reset();
  if (!sim_.healed && !scenario.brief) {
    const Nanoseconds patience = between(sim_.random, kAtOnce, scenario.patience_max);
    // A single try takes a free lock without joining the queue, so it may overtake a waiter.
    if (chance(scenario.try_share) && !asked.job.replace && !has_judged_queue(scenario)) {
      asked.options.try_once = true;
    } else if (chance(500'000)) {
      asked.options.wait = std::chrono::ceil<std::chrono::milliseconds>(patience);
    } else {
      until_ = sim_.now() + patience;
    }
  } else if (!sim_.healed && scenario.rests && chance(300'000)) {
    // In a brief run, a turn takes a few round trips, so waiters give up at every position.
    until_ = within(8 * scenario.delay_max * static_cast<std::int64_t>(scenario.clients));
  }
  if (sim_.planted(Plant::ticket_taken_for_grant)) {
    asked.options.on_wait = while_current([this](const Waiting& waiting) {
      if (waiting.queues && waiting.before == 0 && !waiting.holders.empty() && !work_.on) {
        begin_work({{waiting.name, waiting.holders.back() + 1}});
        end_work();
      }
    });
  }
  request(std::move(asked));
}

void LeaseUser::choose_locks(LeaseRequest& asked) {
  asked.names = names_;
  for (std::size_t left = asked.names.size(); left > 1; --left) {
    std::swap(asked.names[left - 1], asked.names[sim_.random.below(left)]);
  }
  asked.shape = names_.size() > 1 ? static_cast<Shape>(sim_.random.below(3)) : Shape::one;
  if (asked.shape == Shape::one) {
    asked.names.resize(1);
  } else if (asked.shape == Shape::any) {
    asked.names.resize(std::min<std::size_t>(asked.names.size(), 3));
  }
}

void LeaseUser::choose_job(LeaseRequest& asked) {
  job_.clear();
  if (!sim_.scenario.jobs) {
    return;
  }
  JobOptions& job = asked.job;
  job.on_wanted = [tell = while_current([this](const Wanted& wanted) { deliver_request(wanted); }),
                   &process = *process_](const Wanted& wanted) {
    process.post([tell, wanted] { tell(wanted); });  // This comes after the report of the grant.
  };
  if (!sim_.healed && chance(250'000)) {
    job.replace = true;
    if (chance(500'000)) {
      // Numbers rise with time, but some runs are late.
      job.order = static_cast<std::uint64_t>(within(2 * terms_.lease).count()) / 1'000'000;
    }
    return;
  }
  job.replaceable = chance(500'000);
  if (chance(700'000)) {
    job.once = job_ = sim_.checkers.lock(asked.names.front()).jobs.draw(sim_.random);
  }
  if (!sim_.healed && chance(250'000)) {
    job.waiting_max = sim_.random.below(3);
  }
}

// The mark lets a later process on this host release the lock of a holder that is proven dead.
void LeaseUser::mark_work(LeaseOptions& options) {
  if (sim_.scenario.marks) {
    const auto place = static_cast<int>(sim_.next_number());
    options.work = WorkPlace{.process = place};
    host_.files.has_ended[place] = [this, process = process_->weak_from_this()] {
      const auto holder = process.lock();
      return (!holder || !holder->alive()) && !work_.on;
    };
  }
}

void LeaseUser::on_granted() {
  served_ = served_ || sim_.healed;
  aim_ = Aim::holding;
  const Nanoseconds duration = up_to(sim_.healed ? terms_.lease / 20 : sim_.scenario.hold_max);
  until_.reset();
  if (sharing_.mode == Sharing::Mode::exclusive && lease_->tokens().size() == 1 &&
      chance(sim_.scenario.store_share)) {
    until_ = within(duration);
  }
  run_command({.duration = duration, .once = job_, .is_replaceable = true});
}

void LeaseUser::on_command_started() {
  if (!job_.empty()) {
    sim_.checkers.lock(names_.front()).jobs.on_begun(job_, sim_.now());
  }
  sim_.counts.add(Seen::sets_held, lease_->tokens().size() > 1 ? 1 : 0);
}

void LeaseUser::on_refused(const Error& error) {
  const bool is_turned_away = error.code == Errc::done_already || error.code == Errc::superseded ||
                              error.code == Errc::line_full;
  sim_.counts.add(Seen::turned_away, is_turned_away ? 1 : 0);
  if (error.code == Errc::done_already) {
    sim_.checkers.lock(names_.front()).jobs.on_found_done(job_, sim_.now());
    served_ = served_ || sim_.healed;
  }
  on_released();
}

void LeaseUser::on_released() {
  end_work();
  if (!shared_ && (served_ || chance(sim_.scenario.exit_share))) {
    exit_normally();
  }
  if (served_) {
    aim_ = Aim::done;
    until_.reset();
    satisfied_ = true;
  } else {
    rest();
  }
}

void LeaseUser::on_process_lost() {
  if (aim_ != Aim::done) {
    rest();
  }
}

void LeaseUser::begin_rest() {
  is_resting_ = true;
  if (aim_ == Aim::waiting) {
    until_ = sim_.now();
  } else if (is_running()) {
    finish_command(up_to(terms_.lease / 20));
  }
  rearm();
}

void LeaseUser::on_healed() {
  is_resting_ = false;
  if (aim_ == Aim::idle) {
    until_ = sim_.now();
  } else if (aim_ == Aim::waiting) {
    until_.reset();
  } else if (is_running()) {
    finish_command(up_to(terms_.lease / 20));
  }
}

}  // namespace dexlock::sim
