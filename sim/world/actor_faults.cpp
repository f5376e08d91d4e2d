// What befalls a client: pauses, suspends, clocks that are slewed, death, reboots.
#include <algorithm>
#include <utility>

#include "sim/base/draw.hpp"
#include "sim/world/actor.hpp"
#include "sim/world/draw_clock.hpp"
#include "sim/world/etcd_cluster.hpp"

namespace dexlock::sim {

void Actor::pause(bool work_goes_on) {
  if (paused_) {
    return;
  }
  note(work_goes_on ? "is paused, its work goes on" : "is paused with its work");
  context_.counts.add(Seen::pauses);
  paused_ = true;
  paused_at_ = clock_now();
  work_.frozen = work_.on && !work_goes_on;
}

void Actor::go_on() {
  if (!paused_ || suspended_) {
    return;
  }
  note("goes on");
  paused_ = false;
  const bool stale = context_.planted(Plant::clock_not_read_after_pause);
  work_.frozen = false;
  if (!stale) {
    guard();
  }
  check_hold();
  auto inbox = std::exchange(inbox_, {});
  const bool timers_first = !stale && happens(context_.random, 500'000);
  if (timers_first) {
    process_timers();
  }
  for (const Arrived& arrived : inbox) {
    if (!paused_) {
      hear(arrived);
    }
  }
  if (context_.etcd != nullptr && !paused_) {
    context_.etcd->go_on(index_);
  }
  follow();
  armed_.reset();
  schedule_timer();
}

void Actor::suspend() {
  if (suspended_ || paused_) {
    return;
  }
  pause(false);
  context_.counts.add(Seen::suspends);
  suspended_ = true;
  ClockRates rates = clock_.rates();
  rates.raw_runs = false;
  rates.boot_runs =
      !context_.planted(Plant::clock_stops_in_suspend) &&
      (context_.scenario.clocks != ClockFaults::unbounded || happens(context_.random, 500'000));
  clock_.change(context_.now(), rates);
}

void Actor::wake_up() {
  if (!suspended_) {
    return;
  }
  ClockRates rates = clock_.rates();
  rates.raw_runs = rates.boot_runs = true;
  clock_.change(context_.now(), rates);
  suspended_ = false;
  go_on();
}

void Actor::slew() {
  ClockRates rates = draw_rates(context_);
  const ClockRates before = clock_.rates();
  rates.boot_runs = before.boot_runs;
  rates.raw_runs = before.raw_runs;
  clock_.change(context_.now(), rates);
  if (context_.scenario.clocks == ClockFaults::unbounded && happens(context_.random, 300'000)) {
    context_.counts.add(Seen::clock_jumps);
    clock_.jump(context_.now(),
                between(context_.random, Nanoseconds(1), Nanoseconds(terms_.lease) * 4));
  }
  armed_.reset();
  schedule_timer();
}

void Actor::kill() {
  note("is killed");
  context_.counts.add(Seen::kills);
  end_process();
  inbox_.clear();
  if (!happens(context_.random, context_.scenario.orphaned_work)) {
    end_work();
  }
  on_killed();
  schedule_timer();
}

void Actor::reboot() {
  note("reboots");
  context_.counts.add(Seen::reboots);
  end_process();
  inbox_.clear();
  end_work();
  work_.frozen = false;
  paused_ = suspended_ = false;
  clock_.restart(context_.now(), draw_uptime(context_), draw_rates(context_));
  on_rebooted();
  armed_.reset();
  schedule_timer();
}

void Actor::follow() {
  const Members& members = context_.members();
  if (!session_ || paused_ || setup_.epoch >= members.epoch) {
    return;
  }
  note("follows into epoch " + std::to_string(members.epoch.value));
  const bool all = !context_.planted(Plant::former_majority_counted);
  setup_.servers = all ? members.servers : std::min(setup_.servers, members.servers);
  setup_.epoch = members.epoch;
  proposals_.on_members(members.servers);
  react(session_->follow(setup_.servers, setup_.epoch, clock_now()));
  if (context_.planted(Plant::following_renews) && session_ && session_->belief()) {
    restart_lease_now();
  }
  schedule_timer();
}

void Actor::heal() {
  wake_up();
  go_on();
  follow();
  on_healed();
  armed_.reset();
  schedule_timer();
}

}  // namespace dexlock::sim
