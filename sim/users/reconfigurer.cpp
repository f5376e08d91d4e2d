#include "sim/users/reconfigurer.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "client/admin/admin.hpp"
#include "protocol/record/quorum.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {
namespace {

std::string spaced_addresses(const Fleet::Servers& servers) {
  std::string text;
  for (const Server* server : servers) {
    text += (text.empty() ? "" : " ") + server->address();
  }
  return text;
}

}  // namespace

Result<Reconfigured> run_reconfigure(Process& process, const Fleet::Servers& from,
                                     const Fleet::Servers& to, bool names_from) {
  Simulation& sim = process.sim();
  sim.trace([&] {
    return process.name() + " runs reconfigure from " + spaced_addresses(from) + " to " +
           spaced_addresses(to);
  });
  ReconfigurationOptions options;
  if (names_from) {
    options.from = spaced_addresses(from);
  }
  const auto change = prepare_reconfiguration(process, process.host().context_for(addresses_of(to)),
                                              options, addresses_of(from));
  auto result = change ? (*change)->run() : std::unexpected(change.error());
  if (!process.alive()) {
    return result;
  }
  sim.trace([&] { return process.name() + ": " + (result ? "done" : result.error().text); });
  if (result) {
    const auto arrived = std::ranges::count_if(to, [&](const Server* server) {
      const ServerIdentity& identity = server->identity();
      return identity.proposed &&
             identity.proposed->epoch.value >= result->epoch + (identity.active ? 0U : 1U);
    });
    if (static_cast<std::size_t>(arrived) < majority(to.size())) {
      sim.findings.add(sim.now(), "membership",
                       "reconfigure reported success, but too few of the new servers vote");
    }
  } else if (sim.scenario.calm && sim.counts.of(Seen::queues_overflowed) > 0) {
    sim.findings.add(sim.now(), "membership",
                     "reconfigure overflowed the queue of a healthy link: " + result.error().text);
  } else if (result.error().code == Errc::store_damaged) {
    sim.findings.add(sim.now(), "alarm", "reconfigure raised the alarm: " + result.error().text);
  }
  return result;
}

Reconfigurer::Reconfigurer(Host& host, Fleet& fleet, Announce announce)
    : User(host),
      fleet_(fleet),
      announce_(std::move(announce)),
      next_run_(within(sim_.scenario.reconfigure_every)) {}

std::optional<Nanoseconds> Reconfigurer::own_timer() const {
  return process_ || sim_.healed ? std::nullopt : std::optional(next_run_);
}

void Reconfigurer::on_own_timer() {
  if (!sim_.scenario.calm && chance(150'000)) {
    fleet_.lose_member();
  }
  if (list_.empty() || fleet_.has_lost(list_)) {
    list_ = fleet_.draw_list();
  }
  adopt(host_.spawn());
  if (sim_.scenario.late_followers) {
    plan_late_follower(*process_);
  } else if (!sim_.scenario.calm) {
    plan_mishap(*process_);
  }
  process_->run([this, &process = *process_] { run_command(process); });
}

// A change takes only milliseconds, so faults at random times would rarely hit it.
void Reconfigurer::plan_mishap(Process& process) {
  enum class Mishap { kill, pause, hang, stop_joining };
  constexpr std::uint64_t kOutOf = 7;  // The other draws mean that nothing happens.
  const auto mishap = static_cast<Mishap>(sim_.random.below(kOutOf));
  std::uint64_t steps =
      mishap == Mishap::stop_joining ? 1 : 1 + sim_.random.below(2 * list_.size());
  process.on_group_step = [this, &process, mishap, steps](const GroupStep& step) mutable {
    if (sim_.healed || step.kind == GroupStep::Kind::create || --steps != 0) {
      return;
    }
    const Nanoseconds longest = sim_.scenario.lease + std::chrono::seconds(5);
    if (mishap == Mishap::kill) {
      process.kill();
    } else if (mishap == Mishap::pause && !is_paused()) {
      pause(false);
      sim_.repair_later(longest, [this] { resume(); });
    } else if (mishap == Mishap::hang) {
      const Fleet::Servers servers = chance(500'000) ? list_ : fleet_.members();
      Server* server = servers[sim_.random.below(servers.size())];
      server->set_hung(true);
      sim_.repair_later(4 * longest, [server] { server->set_hung(false); });
    } else if (mishap == Mishap::stop_joining) {
      stop_joining_servers();
    }
  };
}

// When the change starts, one client is cut off from all servers. It reaches the retired servers
// again within a lease, and the new members only when its lease has long expired.
void Reconfigurer::plan_late_follower(Process& process) {
  process.on_group_step = [this, has_cut = false](const GroupStep& step) mutable {
    if (sim_.healed || step.kind != GroupStep::Kind::enter || std::exchange(has_cut, true)) {
      return;
    }
    sim_.counts.add(Seen::cuts);
    const std::size_t host = sim_.random.below(sim_.scenario.clients);
    const Nanoseconds lease = sim_.scenario.lease;
    const Nanoseconds delay = between(sim_.random, lease / 4, lease * 3 / 4);
    for (const auto& server : sim_.servers) {
      const std::size_t place = server->index();
      sim_.network.cut(host, place, Direction::to_server);
      sim_.after(std::ranges::count(list_, server.get()) == 0 ? delay : 3 * lease,
                 [this, host, place] { sim_.network.mend(host, place, Direction::to_server); });
    }
  };
}

void Reconfigurer::stop_joining_servers() {
  for (Server* server : list_) {
    if (!server->identity().proposed && server->is_up()) {
      server->stop();
      sim_.repair_later(sim_.scenario.lease, [server] { server->start(); });
    }
  }
}

void Reconfigurer::run_command(Process& process) {
  const Fleet::Servers from = chance(700'000) ? fleet_.members() : fleet_.first();
  const bool has_succeeded = run_reconfigure(process, from, list_, chance(500'000)).has_value();
  if (process.alive()) {
    exit_process();
    end_run(has_succeeded);
    rearm();
  }
}

void Reconfigurer::end_run(bool has_succeeded) {
  if (has_succeeded) {
    announce_(list_);
  } else if (sim_.fault(400'000)) {
    fleet_.wipe_unused(list_);
  }
  if (has_succeeded || chance(400'000)) {
    list_.clear();
  }
  next_run_ = within(2 * sim_.scenario.reconfigure_every);
}

}  // namespace dexlock::sim
