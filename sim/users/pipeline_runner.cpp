#include "sim/users/pipeline_runner.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "client/ops/reservation_ops.hpp"

namespace dexlock::sim {

PipelineRunner::PipelineRunner(Host& host, std::shared_ptr<Pipeline> pipeline)
    : RunUser(host), pipeline_(std::move(pipeline)), next_step_(within(sim_.scenario.think_max)) {
  use_locks(pipeline_->names);
  sharing_ = pipeline_->sharing.value_or(sharing_);
  pipeline_->sharing = sharing_;
}

bool PipelineRunner::is_satisfied() const {
  return pipeline_->stage == Pipeline::Stage::done && step_ == Step::none;
}

std::string PipelineRunner::state_text() const {
  constexpr std::array kSteps{"idle", "reserving", "unreserving", "ending all reservations",
                              "running a job"};
  return kSteps[static_cast<std::size_t>(step_)] + (" as " + pipeline_->key);
}

void PipelineRunner::on_user_timer() {
  next_step_.reset();
  if (step_ == Step::job) {
    finish_command();
  } else if (step_ == Step::reserve) {
    cancellation_.request_stop();
  } else if (work_.on) {
    next_step_ = true_moment(work_.limit) + kAtOnce;  // The work of a killed job is still running.
  } else if (!is_satisfied()) {
    start_step(sim_.healed ? closing_step() : draw_step());
  }
}

PipelineRunner::Step PipelineRunner::draw_step() const {
  if (!pipeline_->reserved.empty() && chance(500'000)) {
    return Step::job;
  }
  if (pipeline_->is_changing) {
    return Step::none;
  }
  if (chance(pipeline_->reserved.empty() ? 900'000 : 500'000)) {
    return Step::reserve;
  }
  return chance(150'000) ? Step::force : Step::unreserve;
}

PipelineRunner::Step PipelineRunner::closing_step() {
  if (pipeline_->is_changing) {
    return Step::none;
  }
  if (pipeline_->stage != Pipeline::Stage::end) {
    return pipeline_->stage == Pipeline::Stage::reserve ? Step::reserve : Step::job;
  }
  if (pipeline_->awaited > 0) {
    return Step::none;
  }
  if (pipeline_->may_be_endless || chance(500'000)) {
    return Step::unreserve;
  }
  note("leaves its reservation to expire");
  pipeline_->stage = Pipeline::Stage::done;
  return Step::none;
}

void PipelineRunner::start_step(Step step) {
  if (step == Step::none) {
    end_step();
    return;
  }
  step_ = step;
  adopt(host_.spawn());
  note("is " + state_text());
  if (step == Step::job) {
    start_job();
    return;
  }
  pipeline_->is_changing = true;
  for (const std::string& name : names_) {
    ReservationJudge& judge = sim_.checkers.lock(name).reservations;
    if (step == Step::reserve) {
      judge.on_reserving(pipeline_->key);
    } else if (step == Step::force) {
      judge.on_force_begins();
    } else {
      judge.on_unreserving(pipeline_->key);
    }
  }
  if (step == Step::reserve) {
    start_reserve();
  } else {
    process_->run([this, &process = *process_] { unreserve(process); });
  }
}

void PipelineRunner::end_step() {
  const Step step = std::exchange(step_, Step::none);
  if (step != Step::none && step != Step::job) {
    pipeline_->is_changing = false;
  }
  if (step == Step::force) {
    for (const std::string& name : names_) {
      sim_.checkers.lock(name).reservations.on_force_ends();
    }
  }
  exit_process();
  next_step_ = within(sim_.healed ? sim_.scenario.lease / 2 : sim_.scenario.think_max);
}

template <class Options>
void PipelineRunner::limit_wait(Options& options) {
  if (sim_.healed) {
    return;
  }
  const Nanoseconds patience = between(sim_.random, kAtOnce, sim_.scenario.patience_max);
  if (chance(sim_.scenario.try_share)) {
    options.try_once = true;
  } else if (chance(500'000)) {
    options.wait = std::chrono::ceil<std::chrono::milliseconds>(patience);
  } else {
    next_step_ = sim_.now() + patience;
  }
}

void PipelineRunner::start_reserve() {
  ReserveOptions options{.name = names_.front(),
                         .key = pipeline_->key,
                         .note = chance(500'000) ? "release 4.2: a, b; c" : "",
                         .sharing = sharing_,
                         .any = {names_.begin() + 1, names_.end()}};
  limit_wait(options);
  WallTime least_end = WallTime::max();
  std::optional<Nanoseconds> renewed_until;
  if (!(sim_.healed && pipeline_->awaited > 0) && chance(700'000)) {
    const bool renews = chance(500'000);
    const Nanoseconds longest = sim_.scenario.lease * (sim_.healed || renews ? 2 : 4);
    const auto duration = std::chrono::ceil<WallTime>(between(sim_.random, kAtOnce, longest));
    options.duration = duration;
    least_end = std::chrono::floor<WallTime>(host_.wall_now().time_since_epoch()) + duration;
    if (renews) {
      renewed_until = sim_.now() + duration;
      pipeline_->has_renewed = true;
    }
  } else {
    pipeline_->may_be_endless = true;
  }
  const Nanoseconds due = options.try_once && pipeline_->try_limit
                              ? sim_.now() + *pipeline_->try_limit
                              : Nanoseconds::max();
  cancellation_ = {};
  process_->at_end.emplace_back([stop = cancellation_]() mutable { stop.request_stop(); });
  process_->lease_source().start_reserve(
      std::move(options), cancellation_.get_token(),
      while_current([this, least_end, renewed_until, due](const Result<LockReservation>& result) {
        if (sim_.now() > due) {
          sim_.findings.add(sim_.now(), "reservations", name_ + " has waited despite --try");
        }
        on_reserved(result, least_end, renewed_until);
        end_step();
      }),
      {.renewed = renewed_until.has_value()});
}

void PipelineRunner::on_reserved(const Result<LockReservation>& result, WallTime least_end,
                                 std::optional<Nanoseconds> renewed_until) {
  if (!result) {
    check_error(result.error());
    return;
  }
  note("has reserved " + result->name);
  sim_.counts.add(Seen::reservations);
  const auto until = result->until;
  const WallTime reported =
      until ? std::chrono::floor<WallTime>(until->time_since_epoch()) : WallTime::max();
  LockCheckers& lock = sim_.checkers.lock(result->name);
  if (reported < least_end) {
    sim_.findings.add(sim_.now(), "reservations", name_ + " has stored too early an end time");
  }
  if (renewed_until) {
    lock.reservations.on_renewed(pipeline_->key, *renewed_until, sim_.now());
  }
  if (!until || !pipeline_->has_renewed) {
    lock.reservations.on_reserved(pipeline_->key, reported, sim_.now());
  } else if (!renewed_until) {
    lock.reservations.on_reserved(pipeline_->key, least_end, sim_.now());
  }
  lock.check_present_record();
  pipeline_->reserved = result->name;
  if (sim_.healed) {
    pipeline_->stage = Pipeline::Stage::work;
  }
}

// A `reserve` that has failed may have reserved any of the locks.
void PipelineRunner::unreserve(Process& process) {
  const auto key = step_ == Step::force ? std::nullopt : std::optional(pipeline_->key);
  DrivenEngine engine(process, host_.context(), Process::call_options());
  std::size_t confirmed = 0;
  for (const std::string& name : names_) {
    const auto ended = engine.run<std::vector<LockReservation>>(
        [&](Engine& on, auto done) { return start_unreserve(on, name, key, std::move(done)); });
    if (!process.alive()) {
      return;
    }
    if (!ended) {
      check_error(ended.error());
      continue;
    }
    ++confirmed;
    note("has unreserved " + name);
    sim_.counts.add(Seen::reservations_ended, ended->size());
    sim_.checkers.lock(name).reservations.on_unreserved(pipeline_->key);
    sim_.checkers.lock(name).check_present_record();
  }
  if (confirmed == names_.size()) {
    pipeline_->reserved.clear();
    pipeline_->may_be_endless = false;
    if (pipeline_->stage == Pipeline::Stage::end) {
      pipeline_->stage = Pipeline::Stage::done;
    }
  }
  end_step();
  rearm();
}

void PipelineRunner::start_job() {
  job_lock_ = pipeline_->reserved;
  LeaseRequest asked{.names = {job_lock_}};
  asked.options.reservation_key = pipeline_->key;
  limit_wait(asked.options);
  if (sharing_.mode == Sharing::Mode::exclusive) {
    asked.job.on_wanted = [stop = while_current([this, at = sim_.now()] { on_wanted(at); }),
                           &process = *process_](const Wanted&) { process.post(stop); };
  }
  request(std::move(asked));
}

void PipelineRunner::on_granted() {
  next_step_.reset();
  if (pipeline_->stage == Pipeline::Stage::work) {
    pipeline_->stage = Pipeline::Stage::end;
  }
  run_command({.duration = up_to(sim_.healed ? terms_.lease / 20 : sim_.scenario.hold_max)});
}

void PipelineRunner::on_command_started() {
  const ReservationJudge& judge = sim_.checkers.lock(job_lock_).reservations;
  sim_.counts.add(Seen::reserved_jobs,
                  judge.is_reserved_since(pipeline_->key, sim_.now(), sim_.now()) ? 1 : 0);
}

void PipelineRunner::on_wanted(Nanoseconds asked_at) {
  const ReservationJudge& judge = sim_.checkers.lock(job_lock_).reservations;
  if (judge.is_reserved_since(pipeline_->key, asked_at, sim_.now())) {
    sim_.findings.add(sim_.now(), "reservations",
                      name_ + " has the key, but a client without it has stopped its job");
  }
  finish_command();
}

// A job that waits for one lock could otherwise keep its pipeline from unreserving another one.
void PipelineRunner::on_healed() {
  if (step_ == Step::none || (step_ == Step::job && (is_running() || names_.size() > 1))) {
    next_step_ = sim_.now();
  } else {
    next_step_.reset();
  }
}

}  // namespace dexlock::sim
