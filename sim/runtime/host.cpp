#include "sim/runtime/host.hpp"

#include <utility>

#include "client/config/remembered_servers.hpp"
#include "protocol/lease/timing.hpp"
#include "sim/runtime/process.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {
namespace {

// The engine uses the zero of the steady clock for "long ago".
constexpr std::chrono::hours kSteadyStart{1};

}  // namespace

Host::Host(Simulation& sim, std::size_t index, const std::vector<std::string>& addresses)
    : files(sim), sim_(sim), index_(index), name_("c" + std::to_string(index)) {
  const Instant uptime = draw_uptime();
  clock_.restart(sim.now(), uptime, draw_rates());
  configure(addresses);
}

ClientContext Host::context_for(const std::vector<std::string>& addresses) {
  auto entries = parse_server_entries(addresses);
  INVARIANT(entries.has_value());
  Config config;
  config.servers = std::move(*entries);
  config.list = "lock_servers";
  config.ssh_options = {"-l", "locks"};
  config.fast_ballots = sim_.scenario.fast_ballots;
  LocalPaths paths{.state_dir = kStateDirectory, .store_dir = "/dev/null/store", .host = &files};
  HostMemory memory = memory_of_servers(paths.state(), config);
  return {std::move(config), std::move(paths), std::move(memory)};
}

std::shared_ptr<Process> Host::spawn() {
  sim_.counts.add(Seen::processes);
  return processes_.emplace_back(std::make_shared<Process>(*this));
}

void Host::remove(const Process& process) {
  std::erase_if(processes_, [&](const auto& one) { return one.get() == &process; });
  if (processes_.empty() && !keeps_state) {
    files.clear();
  }
}

void Host::end_processes() {
  while (!processes_.empty()) {
    const auto process = processes_.back();
    process->exit();
    process->clean_up();
  }
}

Instant Host::now() const { return clock_.at(sim_.now()); }

SteadyTime Host::steady_now() const {
  return SteadyTime(kSteadyStart + (suspended_at_ ? *suspended_at_ : now().boot) - slept_);
}

std::chrono::system_clock::time_point Host::wall_now() const {
  return std::chrono::system_clock::time_point(true_wall_time({}) + wall_offset + sim_.now());
}

Nanoseconds Host::when_steady_shows(SteadyTime time) const {
  return clock_.when_boot_shows(time.time_since_epoch() - kSteadyStart + slept_, sim_.now());
}

// Every third host drifts like a FreeBSD machine whose clock is being corrected.
std::uint32_t Host::drift_ppm() const {
  const ClockFaults faults = sim_.scenario.clocks;
  const bool can_drift = faults == ClockFaults::drift || faults == ClockFaults::suspend;
  return can_drift && index_ % 3 == 1 ? kWideDriftPpm : kDriftPpm;
}

ClockRates Host::draw_rates() {
  if (sim_.planted(Plant::wide_drift_not_declared)) {  // Only one clock is fast.
    const std::int64_t rate = std::int64_t{drift_ppm()} * (index_ == 1 ? 1 : -1);
    return {.boot_ppm = rate, .raw_ppm = rate};
  }
  const auto within = [&](std::uint32_t ppm) {
    return static_cast<std::int64_t>(sim_.random.below(2 * std::uint64_t{ppm} + 1)) -
           std::int64_t{ppm};
  };
  switch (sim_.scenario.clocks) {
    case ClockFaults::exact:
      break;
    case ClockFaults::drift:
    case ClockFaults::suspend: {
      const std::int64_t both = happens(sim_.random, 300'000)   ? -std::int64_t{drift_ppm()}
                                : happens(sim_.random, 300'000) ? std::int64_t{drift_ppm()}
                                                                : within(drift_ppm());
      return ClockRates{.boot_ppm = both, .raw_ppm = both};
    }
    case ClockFaults::slew:
      return ClockRates{.boot_ppm = within(100'000), .raw_ppm = within(kDriftPpm)};
    case ClockFaults::unbounded:
      return ClockRates{.boot_ppm = within(500'000), .raw_ppm = within(500'000)};
  }
  return {};
}

Instant Host::draw_uptime() {
  const Nanoseconds boot =
      between(sim_.random, std::chrono::seconds(1), std::chrono::seconds(100'000));
  return Instant{boot, between(sim_.random, Nanoseconds(0), boot)};
}

void Host::notify(Change change) {
  for (const auto& listener : listeners) {
    listener(change);
  }
  for (const auto& process : processes_) {
    process->on_host_changed();
  }
}

void Host::suspend() {
  if (suspended_at_) {
    return;
  }
  sim_.trace([&] { return name_ + " is suspended"; });
  sim_.counts.add(Seen::suspends);
  suspended_at_ = now().boot;
  ClockRates rates = clock_.rates();
  rates.raw_runs = false;
  rates.boot_runs =
      !sim_.planted(Plant::clock_stops_in_suspend) &&
      (sim_.scenario.clocks != ClockFaults::unbounded || happens(sim_.random, 500'000));
  clock_.change(sim_.now(), rates);
  notify(Change::suspended);
}

void Host::resume() {
  if (!suspended_at_) {
    return;
  }
  sim_.trace([&] { return name_ + " resumes"; });
  slept_ += now().boot - *std::exchange(suspended_at_, std::nullopt);
  ClockRates rates = clock_.rates();
  rates.raw_runs = rates.boot_runs = true;
  clock_.change(sim_.now(), rates);
  notify(Change::resumed);
}

void Host::slew() {
  ClockRates rates = draw_rates();
  rates.boot_runs = clock_.rates().boot_runs;
  rates.raw_runs = clock_.rates().raw_runs;
  clock_.change(sim_.now(), rates);
  if (sim_.scenario.clocks == ClockFaults::unbounded && happens(sim_.random, 300'000)) {
    sim_.counts.add(Seen::clock_jumps);
    clock_.jump(sim_.now(), between(sim_.random, Nanoseconds(1), sim_.scenario.lease * 4));
  }
  notify(Change::clock_changed);
}

void Host::reboot() {
  sim_.trace([&] { return name_ + " reboots"; });
  sim_.counts.add(Seen::reboots);
  end_processes();
  files.reboot();
  suspended_at_.reset();
  slept_ = {};
  const Instant uptime = draw_uptime();
  clock_.restart(sim_.now(), uptime, draw_rates());
  notify(Change::rebooted);
}

}  // namespace dexlock::sim
