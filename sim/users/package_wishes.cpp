// What a host of a package learns of operators and other hosts, and what operators do.
#include <utility>

#include "sim/base/draw.hpp"
#include "sim/users/package_host.hpp"

namespace dexlock::sim {

void PackageHost::follow_wishes() {
  Supervisor& supervisor = *supervisor_;
  const Nanoseconds now = sim_.now();
  const Wish wish =
      supervisor.outlook.wish({.name = PackageBoard::kPackage}, supervisor.machine, leaves_, now);
  if (supervisor.outlook.waits().starts_with("it is being moved")) {
    board_.on_move(host_.name(), supervisor.began, now);
  }
  obey(supervisor.machine.wish(wish, now));
}

void PackageHost::report() {
  const PackageMachine& machine = supervisor_->machine;
  const std::uint64_t token =
      machine.state() == PackageState::standby ? 0 : supervisor_->lease.token;
  const auto own = supervisor_->outlook.report(
      PackageBoard::kPackage, {.state = machine.state(), .token = token, .ready = machine.seeks()});
  if (own) {
    board_.report(host_.name(), *own);
  }
}

void PackageHost::begin_look() {
  Supervisor& supervisor = *supervisor_;
  const Record& lock = sim_.checkers.lock(kLockName).newest();
  const bool old = sim_.planted(Plant::package_first_look_old) && supervisor.began == sim_.now();
  supervisor.look = old ? board_.old_look(lock) : board_.look(lock);
  supervisor.look_begun = sim_.now();
  supervisor.look_at = sim_.now() + share(20);
}

void PackageHost::end_look() {
  Supervisor& supervisor = *supervisor_;
  const bool assumed = sim_.planted(Plant::package_wishes_assumed);
  supervisor.outlook.saw(*std::exchange(supervisor.look, std::nullopt),
                         assumed ? Nanoseconds::max() : supervisor.look_begun);
  supervisor.seen = supervisor.look_begun;
  supervisor.look_at = sim_.now() + share(5);
}

// --- operators

void PackageHost::change_wish() {
  const Nanoseconds now = sim_.now();
  supervisor_->wish_at = within(sim_.scenario.patience_max);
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
  if (control.maintenance && supervisor_->machine.holds()) {
    note("is taken down by hand");
    processes_->remove_all();
    end_work();
  }
}

void PackageHost::ask_whether_stopped() const {
  // The holder of a removed record runs until its next renewal, and no record shows it.
  if (board_.wanted().run || sim_.scenario.remove_every.count() != 0 ||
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
