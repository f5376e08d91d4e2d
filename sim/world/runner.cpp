#include "sim/world/runner.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "sim/base/draw.hpp"

namespace dexlock::sim {
namespace {

constexpr std::array kAims{"idle", "waiting", "holding", "stopping", "releasing", "done"};

}  // namespace

Runner::Runner(std::size_t index, SimContext& context) : LeaseClient(index, context) {
  until_ = between(context.random, Nanoseconds(0), context.scenario.think_max);
}

std::string Runner::state_text() const { return kAims[static_cast<std::size_t>(aim_)]; }

const Session* Runner::waiting_session() const {
  return aim_ == Aim::waiting ? session_.get() : nullptr;
}

Nanoseconds Runner::work_limit() const {
  if (context_.planted(Plant::stopped_late)) {
    return ladder().gone_by + Nanoseconds(terms_.lease) / 2;
  }
  return context_.scenario.work_to_the_limit ? ladder().gone_by - kAtOnce : ladder().kill_at;
}

std::optional<Nanoseconds> Runner::own_timer() const {
  switch (aim_) {
    case Aim::done:
      return std::nullopt;
    case Aim::holding:
      return std::min({until_, true_moment(ladder().signal_at),
                       clock_.when_boot_shows(renew_boot_, context_.now())});
    case Aim::stopping:
      return std::min(until_, clock_.when_boot_shows(renew_boot_, context_.now()));
    case Aim::idle:
    case Aim::waiting:
    case Aim::releasing:
      break;
  }
  return until_;
}

void Runner::on_own_timer() {
  const Nanoseconds now = context_.now();
  switch (aim_) {
    case Aim::idle:
      if (work_.on) {
        until_ = now + Nanoseconds(terms_.lease) / 10;  // the guard of the last one still stops it
      } else {
        begin_asking();
      }
      return;
    case Aim::waiting:
      begin_release();
      return;
    case Aim::holding:
      if (now >= until_ || !work_.on) {
        finish_work();
      } else if (elapsed_for_holder(work_.start, clock_now()) >= ladder().signal_at) {
        begin_stopping();
      } else {
        renew();
      }
      return;
    case Aim::stopping:
      if (now >= until_ || !work_.on) {
        finish_work();
      } else {
        renew();
      }
      return;
    case Aim::releasing:
      end_process();
      rest();
      return;
    case Aim::done:
      return;
  }
}

void Runner::rest() {
  aim_ = Aim::idle;
  until_ =
      context_.now() +
      (context_.healed ? kAtOnce : between(context_.random, kAtOnce, context_.scenario.think_max));
}

void Runner::begin_asking() {
  const bool anew = context_.scenario.brief || context_.scenario.jobs;
  if (!session_ || happens(context_.random, anew ? 1'000'000 : 300'000)) {
    end_process();
    if (context_.scenario.jobs) {
      job_ = happens(context_.random, 700'000) ? context_.jobs.draw(context_.random) : "";
    }
    if (!copy_a_waiting_session()) {
      start_process(fresh_client());
    } else {
      return;
    }
  }
  aim_ = Aim::waiting;
  until_ = context_.now() +
           (context_.healed ? std::chrono::hours(24)
                            : between(context_.random, kAtOnce, context_.scenario.patience_max));
  done_ = false;
  if (context_.scenario.jobs && !context_.healed && happens(context_.random, 200'000)) {
    plea();
  } else {
    ask();
  }
}

void Runner::on_wanted(bool newer) {
  if (!newer) {
    return;
  }
  if (aim_ == Aim::holding && context_.planted(Plant::replaced_at_work)) {
    begin_release();
  } else if (aim_ == Aim::holding) {
    begin_stopping();
  }
}

void Runner::on_turned_away(bool done) {
  served_ = served_ || (done && context_.healed);
  aim_ = Aim::releasing;
  until_ = context_.now() + Nanoseconds(terms_.lease) * 2;
}

// Planted: the memory of a process, its identity and all, goes on in two places.
bool Runner::copy_a_waiting_session() {
  if (!context_.planted(Plant::session_cloned)) {
    return false;
  }
  for (const Actor* actor : context_.actors) {
    const auto* other = dynamic_cast<const Runner*>(actor);
    if (other != nullptr && other != this && other->waiting_session() != nullptr) {
      start_process(other->claim_.client);
      session_ = std::make_unique<Session>(*other->session_);
      aim_ = Aim::waiting;
      until_ = context_.now() + std::chrono::hours(24);
      return true;
    }
  }
  return false;
}

void Runner::on_granted(FencingToken token) {
  served_ = served_ || context_.healed;
  track_lease();
  if (elapsed_for_holder(work_.start, clock_now()) >= ladder().signal_at) {
    begin_release();  // too little of the lease is left to begin anything
    return;
  }
  aim_ = Aim::holding;
  work_.limit = work_limit();
  const Nanoseconds longest =
      context_.healed ? Nanoseconds(terms_.lease) / 4 : context_.scenario.hold_max;
  until_ = context_.now() + between(context_.random, kAtOnce, longest);
  renew_boot_ = work_.start.boot + work_.lease / 5;
  if (!job_.empty()) {
    context_.jobs.on_begun(job_, context_.now());
  }
  begin_work(token);
}

void Runner::on_lost(const std::string&) {
  if (aim_ == Aim::holding) {
    begin_stopping();
  } else if (aim_ == Aim::waiting) {
    begin_release();
  }
}

void Runner::begin_stopping() {
  aim_ = Aim::stopping;
  note("begins to stop");
  until_ = stop_end();
}

void Runner::on_work_stopped() {
  if (aim_ == Aim::holding || aim_ == Aim::stopping) {
    finish_work();
  }
}

void Runner::finish_work() {
  if (aim_ == Aim::holding && work_.on && !job_.empty()) {  // else it was stopped
    done_ = happens(context_.random, 700'000);
    if (done_) {
      context_.jobs.on_ended_well(job_, work_.token);
    }
    done_ = done_ || context_.planted(Plant::failed_job_done);
  }
  if (!context_.planted(Plant::belief_until_released)) {
    end_work();
  }
  begin_release();
}

void Runner::begin_release() {
  aim_ = Aim::releasing;
  until_ = context_.now() + Nanoseconds(terms_.lease) * 2;
  if (!session_) {
    rest();
    return;
  }
  release_session(std::exchange(done_, false));
}

void Runner::on_released() {
  end_work();
  if (served_) {
    aim_ = Aim::done;
    satisfied_ = true;
    end_process();
    return;
  }
  rest();
}

void Runner::on_killed() {
  if (aim_ != Aim::done) {
    rest();
  }
}

void Runner::on_rebooted() { on_killed(); }

void Runner::on_healed() {
  const Nanoseconds soon = context_.now() + Nanoseconds(terms_.lease) / 4;
  switch (aim_) {
    case Aim::idle:
      until_ = context_.now();
      break;
    case Aim::waiting:
      until_ = context_.now() + std::chrono::hours(24);
      break;
    case Aim::holding:
      until_ = std::min(until_, soon);
      break;
    case Aim::stopping:
    case Aim::releasing:
    case Aim::done:
      break;
  }
}

}  // namespace dexlock::sim
