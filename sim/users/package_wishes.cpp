// What a host of a package learns of operators and other hosts, and what operators do.
#include <utility>

#include "sim/base/draw.hpp"
#include "sim/users/package_host.hpp"

namespace dexlock::sim {

void PackageHost::follow_wishes() {
  const Nanoseconds now = sim_.now();
  const Wish wish = outlook_->wish({.name = PackageBoard::kPackage}, *machine_, leave_, now);
  if (outlook_->waits().starts_with("it is being moved")) {
    board_.on_move(host_.name(), began_, now);
  }
  obey(machine_->wish(wish, now));
}

void PackageHost::report() {
  if (!machine_) {
    return;
  }
  const bool stands_by = machine_->state() == PackageState::standby;
  if (stands_by && aim_ == Aim::idle && !work_.on) {
    parts_.on_standby();
  }

  const auto told = outlook_->report(
      PackageBoard::kPackage,
      {.state = machine_->state(), .token = stands_by ? 0 : token_, .ready = machine_->seeks()});
  if (told) {
    board_.report(host_.name(), *told);
  }
}

void PackageHost::begin_look() {
  const Record& lock = sim_.checkers.lock(kLockName).newest();
  const bool old = sim_.planted(Plant::package_first_look_old) && began_ == sim_.now();
  look_ = old ? board_.old_look(lock) : board_.look(lock);
  look_begun_ = sim_.now();
  look_at_ = look_begun_ + share(20);
}

void PackageHost::end_look() {
  const bool assumed = sim_.planted(Plant::package_wishes_assumed);
  outlook_->saw(std::move(*look_), assumed ? Nanoseconds::max() : look_begun_);
  seen_ = look_begun_;
  look_.reset();
  look_at_ = sim_.now() + share(5);
}

// --- operators

void PackageHost::change_wish() {
  const Nanoseconds now = sim_.now();
  wish_at_ = now + between(sim_.random, kAtOnce, sim_.scenario.patience_max);
  ControlRecord control = board_.wanted();
  control.run = !happens(sim_.random, 200'000);
  control.maintenance = happens(sim_.random, 200'000);
  if (happens(sim_.random, 200'000)) {
    ++control.move;
    control.from = host_.name();
    control.to = happens(sim_.random, 500'000)
                     ? ""
                     : "c" + std::to_string(sim_.random.below(sim_.scenario.clients));
  }
  board_.want(control, now);
  if (control.maintenance && aim_ == Aim::holding) {
    note("is taken down by hand");
    parts_.clear();
    end_work();
  }
}

void PackageHost::ask_whether_stopped() const {
  if (board_.wanted().run || sim_.scenario.members != 0 ||
      sim_.scenario.clocks == ClockFaults::unbounded) {
    return;
  }
  const bool by_reports = sim_.planted(Plant::package_seen_by_reports);
  const PackageViews views =
      board_.look(by_reports ? Record{} : sim_.checkers.lock(kLockName).newest());
  if (!views.at(PackageBoard::kPackage).is_stopped()) {
    return;
  }
  for (const auto& [host, is_up] : board_.is_up) {
    if (is_up()) {
      board_.on_stopped(host, sim_.now());
    }
  }
}

}  // namespace dexlock::sim
