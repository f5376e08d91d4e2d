#include "sim/users/package_host.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "sim/base/draw.hpp"

namespace dexlock::sim {
namespace {

constexpr std::array kGuardAims{"idle", "waiting", "holding", "at its will", "releasing", "done"};

}  // namespace

PackageHost::PackageHost(Host& host, PackageBoard& board) : LeaseHolder(host), board_(board) {
  use_locks({kLockName});
  board.is_up[host.name()] = [this] { return work_.on && !work_.frozen; };
  supervisor_at_ = within(sim_.scenario.think_max);
}

std::string PackageHost::state_text() const {
  return std::string(kGuardAims[static_cast<std::size_t>(aim_)]) + ", package " +
         (machine_ ? std::string(name_of(machine_->state())) : "without supervisor");
}

Nanoseconds PackageHost::share(std::int64_t of) const {
  return between(sim_.random, kAtOnce, Nanoseconds(terms_.lease) / of);
}

bool PackageHost::goes_wrong() const { return !sim_.healed && happens(sim_.random, 200'000); }

// --- the supervisor

void PackageHost::begin_supervisor() {
  supervisor_at_.reset();
  const Nanoseconds lease(terms_.lease);
  const Nanoseconds now = sim_.now();
  machine_.emplace(MachineSettings{.pace = std::max(lease / 5, kAtOnce),
                                   .start_timeout = lease,
                                   .migration_threshold = 1 + static_cast<int>(host_.index() % 2),
                                   .failure_timeout = lease,
                                   .can_fence = host_.index() % 3 == 0},
                   now);
  note("its supervisor begins");
  began_ = now;
  outlook_.emplace(host_.name());
  if (sim_.planted(Plant::package_wishes_assumed)) {
    outlook_->saw({}, Nanoseconds::max());
  }
  parts_.read_file(sim_.random.below(4), sim_.planted(Plant::package_parts_forgotten));
  follow_wishes();
  if (aim_ == Aim::holding || aim_ == Aim::will) {
    sim_.counts.add(Seen::packages_found);
    const auto acts = machine_->granted(now);
    if (aim_ == Aim::holding) {
      obey(acts);
    } else {
      static_cast<void>(machine_->lost("without a supervisor for too long", now));
    }
    follow_wishes();
  }
  begin_look();
  const Nanoseconds every = sim_.scenario.kill_every;
  if (!sim_.healed && every.count() > 0) {
    kill_at_ = now + between(sim_.random, kAtOnce, every * 2);
  }
  if (!sim_.healed) {
    wish_at_ = now + between(sim_.random, kAtOnce, sim_.scenario.patience_max);
  }
}

void PackageHost::kill_supervisor() {
  note("its supervisor is killed");
  kill_at_.reset();
  wish_at_.reset();
  machine_.reset();
  outlook_.reset();
  look_.reset();
  board_.gone(host_.name());
  doing_.reset();
  seek_at_.reset();
  emergency_ = false;
  alone_until_ = sim_.now() + Nanoseconds(terms_.lease);
  supervisor_at_ = sim_.now() + share(1) * 2;
  if (aim_ == Aim::waiting) {
    begin_release();
  }
}

void PackageHost::obey(const PackageMachine::Acts& acts) {
  for (const Act act : acts) {
    switch (act) {
      case Act::seek:
        seek();
        break;
      case Act::withdraw:
        seek_at_.reset();
        if (aim_ == Aim::waiting) {
          begin_release();
        }
        break;
      case Act::release:
        told_to_release_ = true;
        begin_release();
        break;
      case Act::probe:
      case Act::start:
      case Act::stop:
      case Act::kill:
      case Act::fence:
        begin(act);
        break;
    }
  }
  report();
  leave_once_served();
}

void PackageHost::begin(Act act) {
  doing_ = act;
  done_at_ = sim_.now() + share(sim_.healed ? 40 : 8);
  if (act == Act::start && aim_ == Aim::holding && lease_ && lease_->holds() && !must_stop()) {
    sim_.counts.add(Seen::packages_started);
    board_.on_start(host_.name(), std::max(began_, granted_), seen_, sim_.now());
    if (!work_.on) {
      parts_.clear();
    }
    parts_.start();
    begin_work(lease_->tokens());
  }
}

void PackageHost::finish(Act act) {
  doing_.reset();
  const Nanoseconds now = sim_.now();
  switch (act) {
    case Act::probe:
      answer_look();
      break;
    case Act::start:
      obey(machine_->started(work_.on && !goes_wrong(), "start", now));
      break;
    case Act::stop:
    case Act::kill:
      answer_stop(!goes_wrong());
      break;
    case Act::fence:
      answer_stop(true);
      break;
    case Act::seek:
    case Act::withdraw:
    case Act::release:
      break;
  }
}

// A package that is up never looks down: no supervisor could help that.
void PackageHost::answer_look() {
  Health health = work_.on ? Health::up : Health::down;
  if (goes_wrong()) {
    constexpr std::array kIll{Health::degraded, Health::unclear, Health::critical};
    health = kIll[static_cast<std::size_t>(sim_.random.below(kIll.size()))];
  }
  obey(machine_->probed(health, "look", sim_.now()));
}

void PackageHost::answer_stop(bool done) {
  if (done && !sim_.planted(Plant::package_stop_lies) && parts_.stop()) {
    end_work();
  }
  obey(machine_->stopped(done, "stop", sim_.now()));
}

// Since everything healed: it has run here, and is left to others.
void PackageHost::leave_once_served() {
  if (!sim_.healed || !machine_ || aim_ == Aim::done) {
    return;
  }
  if (!leave_ && machine_->state() == PackageState::running && work_.on) {
    leave_ = true;
    follow_wishes();
    return;
  }
  if (machine_->may_leave() && aim_ == Aim::idle) {
    aim_ = Aim::done;
    satisfied_ = true;
    board_.gone(host_.name());
    exit_process();
  }
}

// --- the guard

void PackageHost::seek() {
  if (aim_ != Aim::idle) {
    seek_soon();
    return;
  }
  seek_at_.reset();
  if (work_.on) {  // The guard of a killed process has not stopped the package yet.
    seek_soon();
    return;
  }
  if (!process_) {
    adopt(host_.spawn());
  }
  aim_ = Aim::waiting;
  request({.names = names_});
}

void PackageHost::seek_soon() { seek_at_ = sim_.now() + Nanoseconds(terms_.lease) / 20; }

void PackageHost::on_lost(const std::string& why) {
  if (aim_ == Aim::holding) {
    begin_will(why);
  } else if (aim_ == Aim::waiting) {
    begin_release();
  }
}

void PackageHost::on_granted() {
  if (!lease_->holds() || must_stop()) {
    begin_release();  // too little of the lease is left to begin anything
    return;
  }
  aim_ = Aim::holding;
  token_ = lease_->token();
  granted_ = sim_.now();
  if (machine_) {
    static_cast<void>(machine_->wish({.maintenance = true}, granted_));
    obey(machine_->granted(granted_));
    follow_wishes();
    begin_look();
  }
}

bool PackageHost::must_stop() const {
  return elapsed_for_holder(work_.start, host_.now()) >= ladder().signal_at;
}

Nanoseconds PackageHost::stop_end() const {
  const Nanoseconds last = true_moment(work_.limit);
  return sim_.scenario.work_to_the_limit ? last : between(sim_.random, sim_.now(), last);
}

void PackageHost::begin_will(const std::string& why) {
  aim_ = Aim::will;
  doing_.reset();
  note("its guard begins to stop the package: " + why);
  will_until_ = stop_end();
  if (machine_) {
    static_cast<void>(machine_->lost(why, sim_.now()));
  }
}

void PackageHost::end_will() {
  if (parts_.stop()) {
    end_work();
  }
  begin_release();
  if (machine_) {
    obey(machine_->stopped(true, "", sim_.now()));
  }
}

void PackageHost::begin_release() {
  aim_ = Aim::releasing;
  release();
}

void PackageHost::on_released() {
  aim_ = Aim::idle;
  const bool told = std::exchange(told_to_release_, false);
  if (machine_ && told) {
    obey(machine_->released(sim_.now()));
  }
  if (machine_ && machine_->seeks()) {
    seek_soon();
  }
  leave_once_served();
}

void PackageHost::guard_timers() {
  const Nanoseconds now = sim_.now();
  if (aim_ == Aim::holding && must_stop()) {
    begin_will("no renewal in time");
  } else if (aim_ == Aim::holding && !machine_ && now >= alone_until_) {
    begin_will("no supervisor");
  } else if (aim_ == Aim::will && now >= will_until_) {
    end_will();
  }
}

std::optional<Nanoseconds> PackageHost::own_timer() const {
  if (aim_ == Aim::done) {
    return std::nullopt;
  }
  std::optional<Nanoseconds> next;
  const auto consider = [&](std::optional<Nanoseconds> at) {
    next = at && (!next || *at < *next) ? at : next;
  };
  consider(supervisor_at_);
  consider(kill_at_);
  consider(wish_at_);
  consider(seek_at_);
  if (doing_ || emergency_) {
    consider(done_at_);
  }
  if (machine_) {
    consider(machine_->next_time());
    consider(look_at_);
  }
  if (aim_ == Aim::holding) {
    consider(true_moment(ladder().signal_at));
    consider(machine_ ? std::nullopt : std::optional(alone_until_));
  }
  if (aim_ == Aim::will) {
    consider(will_until_);
  }
  return next;
}

void PackageHost::on_own_timer() {
  const Nanoseconds now = sim_.now();
  const auto due = [now](const std::optional<Nanoseconds>& at) { return at && now >= *at; };
  if (due(supervisor_at_)) {
    begin_supervisor();
  }
  if (due(kill_at_)) {
    kill_supervisor();
  }
  if (due(wish_at_)) {
    change_wish();
  }
  if (due(seek_at_)) {
    seek_at_.reset();
    if (machine_ && machine_->seeks()) {
      seek();
    }
  }
  if (emergency_ && now >= done_at_) {
    emergency_ = false;
    if (parts_.stop()) {
      end_work();
    }
    obey(machine_->stopped(true, "", now));
  }
  if (doing_ && now >= done_at_) {
    finish(*doing_);
  }
  if (machine_) {
    if (now >= look_at_ && look_) {
      end_look();
    } else if (now >= look_at_) {
      begin_look();
    }
    follow_wishes();
    obey(machine_->tick(now));
  }
  ask_whether_stopped();
  guard_timers();
}

// The guard, and with it the lease. What it has left up the supervisor stops.
void PackageHost::on_process_lost() {
  if (aim_ == Aim::done) {
    return;
  }
  aim_ = Aim::idle;
  told_to_release_ = false;
  doing_.reset();
  seek_at_.reset();
  if (!machine_) {
    return;
  }
  const Nanoseconds now = sim_.now();
  if (machine_->state() == PackageState::standby) {
    if (machine_->seeks()) {
      seek_soon();
    }
    return;
  }
  static_cast<void>(machine_->lost("its guard was killed", now));
  emergency_ = true;
  done_at_ = now + share(8);
}

void PackageHost::on_rebooted() {
  if (aim_ == Aim::done) {
    return;
  }
  aim_ = Aim::idle;
  kill_supervisor();
}

void PackageHost::on_healed() {
  if (aim_ == Aim::done) {
    return;
  }
  kill_at_.reset();
  wish_at_.reset();
  // To nobody: no earlier move is waited for.
  board_.want({.move = board_.wanted().move + 1, .to = "-"}, sim_.now());
  if (!machine_) {
    supervisor_at_ = sim_.now();
  }
}

void PackageHost::on_work_stopped() {
  parts_.clear();
  if (aim_ == Aim::holding) {
    begin_will("its time is over");
  }
  if (aim_ == Aim::will) {
    end_will();
  }
}

}  // namespace dexlock::sim
