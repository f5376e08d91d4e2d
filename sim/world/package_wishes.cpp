// What a host of a package learns of operators and other hosts, and what operators do.
#include <utility>

#include "sim/base/draw.hpp"
#include "sim/world/package_host.hpp"

namespace dexlock::sim {

void PackageHost::follow_wishes() {
  const Nanoseconds now = context_.now();
  const Wish wish = outlook_->wish({.name = PackageBoard::kPackage}, *machine_, leave_, now);
  if (outlook_->waits().starts_with("it is being moved")) {
    context_.packages.on_move(name_, began_, now);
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
  const FencingToken token = session_ && session_->belief() ? session_->token() : work_.token;
  const auto told = outlook_->report(PackageBoard::kPackage, {.state = machine_->state(),
                                                              .token = stands_by ? 0 : token.value,
                                                              .ready = machine_->seeks()});
  if (told) {
    context_.packages.report(name_, *told);
  }
}

void PackageHost::begin_look() {
  const Record& lock = context_.registers.newest();
  const bool old = context_.planted(Plant::package_first_look_old) && began_ == context_.now();
  look_ = old ? context_.packages.old_look(lock) : context_.packages.look(lock);
  look_begun_ = context_.now();
  look_at_ = look_begun_ + share(20);
}

void PackageHost::end_look() {
  const bool assumed = context_.planted(Plant::package_wishes_assumed);
  outlook_->saw(std::move(*look_), assumed ? Nanoseconds::max() : look_begun_);
  seen_ = look_begun_;
  look_.reset();
  look_at_ = context_.now() + share(5);
}

// --- operators

void PackageHost::change_wish() {
  const Nanoseconds now = context_.now();
  wish_at_ = now + between(context_.random, kAtOnce, context_.scenario.patience_max);
  ControlRecord control = context_.packages.wanted();
  control.run = !happens(context_.random, 200'000);
  control.maintenance = happens(context_.random, 200'000);
  if (happens(context_.random, 200'000)) {
    ++control.move;
    control.from = name_;
    control.to = happens(context_.random, 500'000)
                     ? ""
                     : "c" + std::to_string(context_.random.below(context_.scenario.clients));
  }
  context_.packages.want(control, now);
  if (control.maintenance && aim_ == Aim::holding) {
    note("is taken down by hand");
    parts_.clear();
    end_work();
  }
}

void PackageHost::ask_whether_stopped() const {
  if (context_.packages.wanted().run || context_.etcd != nullptr ||
      context_.scenario.clocks == ClockFaults::unbounded) {
    return;
  }
  const bool by_reports = context_.planted(Plant::package_seen_by_reports);
  const PackageViews views =
      context_.packages.look(by_reports ? Record{} : context_.registers.newest());
  if (!views.at(PackageBoard::kPackage).is_stopped()) {
    return;
  }
  for (const Actor* actor : context_.actors) {
    const auto* host = dynamic_cast<const PackageHost*>(actor);
    if (host != nullptr && host->work_.on && !host->work_.frozen) {
      context_.packages.on_stopped(host->name_, context_.now());
    }
  }
}

}  // namespace dexlock::sim
