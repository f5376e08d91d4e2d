#include "sim/users/lease_user.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace dexlock::sim {

LeaseUser::LeaseUser(Host& host, const std::vector<std::string>& names, SharedProcess shared)
    : LeaseHolder(host), shared_(std::move(shared)) {
  use_locks(names);
  until_ = within(sim_.scenario.think_max);
}

std::string LeaseUser::state_text() const {
  constexpr std::array kAims{"idle", "waiting", "holding", "stopping", "releasing", "done"};
  return kAims[static_cast<std::size_t>(aim_)];
}

Nanoseconds LeaseUser::work_limit() const {
  if (sim_.planted(Plant::stopped_late)) {
    return ladder().gone_by + Nanoseconds(terms_.lease) / 2;
  }
  return sim_.scenario.work_to_the_limit ? ladder().gone_by - kAtOnce : ladder().kill_at;
}

std::optional<Nanoseconds> LeaseUser::own_timer() const {
  if (aim_ != Aim::holding) {
    return until_;
  }
  return std::min({*until_, store_at_.value_or(*until_), true_moment(ladder().signal_at)});
}

void LeaseUser::on_own_timer() {
  if (aim_ == Aim::idle && work_.on) {
    until_ = true_moment(work_.limit) + kAtOnce;  // The work of a killed process is still running.
  } else if (aim_ == Aim::idle) {
    begin_asking();
  } else if (aim_ == Aim::waiting) {
    aim_ = Aim::releasing;
    until_.reset();
    release();
  } else if (aim_ == Aim::stopping || sim_.now() >= *until_) {
    finish_work();
  } else if (must_stop()) {
    begin_stopping();
  } else if (store_at_ && sim_.now() >= *store_at_) {
    store_at_ = within(terms_.lease / 2);
    store_value();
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
  }
  if (sim_.planted(Plant::ticket_taken_for_grant)) {
    asked.options.on_wait = while_current([this](const Waiting& waiting) {
      if (waiting.queues && waiting.before == 0 && !waiting.holders.empty() && !work_.on) {
        work_.start = host_.now();
        work_.limit = terms_.lease;
        begin_work({{waiting.name, waiting.holders.back() + 1}});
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
  job.on_wanted = [tell = while_current([this](const Wanted& wanted) { on_wanted(wanted); }),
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
  if (!lease_->holds() || must_stop() || is_paused()) {
    aim_ = Aim::releasing;
    until_.reset();
    release();
    return;
  }
  aim_ = Aim::holding;
  until_ = within(sim_.healed ? Nanoseconds(terms_.lease) / 20 : sim_.scenario.hold_max);
  store_at_.reset();
  if (sharing_.mode == Sharing::Mode::exclusive && lease_->tokens().size() == 1 &&
      chance(sim_.scenario.store_share)) {
    store_at_ = between(sim_.random, sim_.now(), *until_);
  }
  if (!job_.empty()) {
    sim_.checkers.lock(names_.front()).jobs.on_begun(job_, sim_.now());
  }
  sim_.counts.add(Seen::sets_held, lease_->tokens().size() > 1 ? 1 : 0);
  begin_work(lease_->tokens());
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

void LeaseUser::on_wanted(const Wanted& wanted) {
  if (!wanted.replace || aim_ != Aim::holding) {
    return;
  }
  if (sim_.planted(Plant::replaced_at_work)) {
    aim_ = Aim::releasing;
    until_.reset();
    release();
  } else {
    begin_stopping();
  }
}

void LeaseUser::on_lost(const std::string&) {
  if (aim_ == Aim::holding) {
    begin_stopping();
  }
}

void LeaseUser::begin_stopping() {
  note("begins to stop");
  aim_ = Aim::stopping;
  track_lease();
  until_ = stop_end();
}

void LeaseUser::on_work_stopped() {
  if (aim_ == Aim::holding || aim_ == Aim::stopping) {
    finish_work();
  }
}

void LeaseUser::finish_work() {
  bool is_done = false;
  if (aim_ == Aim::holding && work_.on && !job_.empty()) {  // Otherwise the work was stopped.
    is_done = chance(700'000);
    if (is_done) {
      const auto& [name, token] = *work_.tokens.begin();
      sim_.checkers.lock(name).jobs.on_ended_well(job_, FencingToken{token});
    }
    is_done = is_done || sim_.planted(Plant::failed_job_done);
  }
  if (sim_.scenario.outcome_share != 0) {
    note_outcome(aim_ == Aim::holding && work_.on && chance(600'000));
  }
  if (!sim_.planted(Plant::belief_until_released)) {
    end_work();
  }
  aim_ = Aim::releasing;
  until_.reset();
  release(is_done);
}

void LeaseUser::on_released() {
  end_work();
  if (!shared_ && (served_ || chance(sim_.scenario.exit_share))) {
    exit_process();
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

void LeaseUser::on_healed() {
  if (aim_ == Aim::idle) {
    until_ = sim_.now();
  } else if (aim_ == Aim::waiting) {
    until_.reset();
  } else if (aim_ == Aim::holding) {
    until_ = std::min(*until_, within(terms_.lease / 20));
  }
}

}  // namespace dexlock::sim
