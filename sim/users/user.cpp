#include "sim/users/user.hpp"

#include <algorithm>
#include <utility>

#include "protocol/wire/closed_store.hpp"

namespace dexlock::sim {

User::User(Host& host)
    : sim_(host.sim()),
      host_(host),
      number_(sim_.next_number()),
      name_(host.name() + ".u" + std::to_string(number_)),
      timer_(sim_.schedule, [this] { on_timer(); }) {
  host.listeners.emplace_back([this](Host::Change change) { on_host_change(change); });
}

void User::use_locks(const std::vector<std::string>& names) {
  const Scenario& scenario = sim_.scenario;
  const auto times = !scenario.switchovers ? between(sim_.random, 1U, scenario.lease_times_max)
                     : chance(300'000)     ? scenario.lease_times_max
                                           : 1U;
  terms_ = Terms{.lease = scenario.lease * times, .stop = scenario.stop * times};
  if (scenario.modes == ModeKind::shared_too && chance(600'000)) {
    sharing_.mode = Sharing::Mode::shared;
  } else if (scenario.modes == ModeKind::semaphore) {
    sharing_ = {Sharing::Mode::permits, between(sim_.random, 1U, scenario.capacity),
                scenario.capacity};
  }
  names_ = names;
  for (const std::string& name : names) {
    sim_.checkers.lock(name).users[number_] = [this, name] { return hold_of(name); };
  }
}

void User::note(const std::string& text) const {
  sim_.trace([&] { return name_ + ' ' + text; });
}

std::string User::describe() const {
  return name_ + " is " + state_text() + (is_stalled() ? ", paused" : "") +
         (work_.on ? ", at work" : "");
}

void User::adopt(std::shared_ptr<Process> process) {
  if (process_ == process) {
    return;
  }
  process_ = std::move(process);
  process_->at_end.emplace_back([this, ended = process_.get()] {
    if (process_.get() != ended) {
      return;
    }
    track_lease();
    process_.reset();
    on_orphaned(chance(sim_.scenario.orphaned_work));
    on_killed();
    rearm();
  });
}

void User::exit_process() {
  if (process_) {
    std::exchange(process_, nullptr)->exit();
  }
}

void User::kill() {
  if (process_) {
    process_->kill();
  }
}

Hold User::hold_with(std::uint64_t token) const {
  const Mode mode = sharing_.mode == Sharing::Mode::exclusive ? Mode::exclusive
                    : sharing_.mode == Sharing::Mode::shared  ? Mode::shared
                                                              : Mode::semaphore;
  return {name_, mode, sharing_.permits, FencingToken{token}};
}

std::optional<Hold> User::hold_of(const std::string& name) const {
  if (work_.on && !work_.frozen && work_.tokens.contains(name)) {
    return hold_with(work_.tokens.at(name));
  }
  const Tokens tokens = believed();
  return tokens.contains(name) ? std::optional(hold_with(tokens.at(name))) : std::nullopt;
}

void User::check_holds() {
  for (const std::string& name : names_) {
    sim_.checkers.lock(name).check_hold(number_);
  }
}

void User::note_request() {
  for (const std::string& name : names_) {
    floors_[name] = sim_.checkers.lock(name).holds.highest_told();
  }
}

void User::check_grant(const std::string& name, std::uint64_t token) {
  note("is granted " + name + " with token " + std::to_string(token));
  sim_.counts.add(Seen::grants);
  sim_.checkers.lock(name).holds.on_granted(number_, hold_with(token), floors_[name], sim_.now());
}

void User::check_error(const Error& error) {
  note("gets the error: " + error.text);
  sim_.counts.add(Seen::no_quorum, error.code == Errc::no_quorum ? 1 : 0);
  if (error.code == Errc::store_damaged) {
    sim_.findings.add(sim_.now(), "alarm", name_ + " raised the alarm: " + error.text);
  } else if (must_correct(error.code) || error.code == Errc::bad_argument) {
    const bool is_migrating =
        mentions_closed_store(error.text) || error.text.contains("moved: to group ") ||
        error.text.contains("moved to group ") || error.text.contains("on hold: moving ");
    if (!is_migrating && !sim_.scenario.expects_refusals) {
      sim_.findings.add(sim_.now(), error.text.contains("rolled back") ? "set-back" : "refusal",
                        name_ + " refuses healthy servers: " + error.text);
    }
  }
}

void User::begin_work(Tokens tokens) {
  work_.on = true;
  work_.frozen = false;
  work_.tokens = std::move(tokens);
  note("starts its work");
  check_holds();
}

void User::end_work() {
  work_.frozen = false;
  if (std::exchange(work_.on, false)) {
    note("stops its work");
  }
}

void User::guard() {
  track_lease();
  if (work_.on && !work_.frozen && elapsed_for_holder(work_.start, host_.now()) >= work_.limit) {
    sim_.counts.add(Seen::work_stopped_by_guard);
    end_work();
  }
}

std::optional<Nanoseconds> User::guard_timer() const {
  if (!work_.on || work_.frozen) {
    return std::nullopt;
  }
  return host_.clock().when_holder_counts(work_.start, work_.limit, sim_.now());
}

void User::on_orphaned(bool work_goes_on) {
  if (!work_goes_on) {
    end_work();
  }
}

void User::rearm() {
  std::optional<Nanoseconds> next = is_stalled() ? std::nullopt : own_timer();
  if (const auto deadline = guard_timer()) {
    next = std::min(next.value_or(*deadline), *deadline);
  }
  if (next) {
    timer_.set(std::max(*next, sim_.now()));
  } else {
    timer_.cancel();
  }
}

void User::on_timer() {
  guard();
  // A killed process is cleaned up in a later event of this instant, which calls on_killed().
  if (!is_stalled() && (!process_ || process_->alive())) {
    if (const auto due = own_timer(); due && *due <= sim_.now()) {
      on_own_timer();
    }
  }
  rearm();
}

void User::pause(bool work_goes_on) {
  if (std::exchange(is_paused_, true)) {
    return;
  }
  note(work_goes_on ? "is paused, but its work continues" : "is paused with its work");
  sim_.counts.add(Seen::pauses);
  work_.frozen = work_.frozen || (work_.on && !work_goes_on);
  ++stalls_;
  freezes_ += work_.frozen ? 1 : 0;
  paused_process_ = process_;
  if (paused_process_) {
    paused_process_->pause();
  }
  rearm();
}

void User::resume() {
  if (std::exchange(is_paused_, false)) {
    note("continues");
    if (paused_process_) {
      std::exchange(paused_process_, nullptr)->resume();
    }
    thaw();
  }
}

void User::thaw() {
  if (!is_stalled()) {
    work_.frozen = false;
    if (!sim_.planted(Plant::clock_not_read_after_pause)) {
      guard();
    }
    check_holds();
  }
  rearm();
}

void User::on_host_change(Host::Change change) {
  switch (change) {
    case Host::Change::suspended:
      work_.frozen = work_.on;
      ++stalls_;
      ++freezes_;
      break;
    case Host::Change::resumed:
      thaw();
      break;
    case Host::Change::clock_changed:
      break;
    case Host::Change::rebooted:
      end_work();
      on_rebooted();
      break;
  }
  rearm();
}

void User::heal() {
  on_healed();
  rearm();
}

}  // namespace dexlock::sim
