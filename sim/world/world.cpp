#include "sim/world/world.hpp"

#include <algorithm>
#include <utility>

#include "sim/runtime/server.hpp"
#include "sim/users/breaker.hpp"
#include "sim/users/deployer.hpp"
#include "sim/users/freezer.hpp"
#include "sim/users/lease_user.hpp"
#include "sim/users/owner_script.hpp"
#include "sim/users/package_host.hpp"
#include "sim/users/pipeline_runner.hpp"
#include "sim/users/pruner.hpp"
#include "sim/users/upgrader.hpp"

namespace dexlock::sim {
namespace {

// Starting a process takes about as long to simulate as this many events.
constexpr std::uint64_t kEventsPerProcess = 40;
// The engine needs up to this long to notice a dead connection and open a new one.
constexpr std::chrono::seconds kReconnecting{45};

}  // namespace

ServerType World::draw_server_kind() {
  const Scenario& scenario = sim_.scenario;
  if (scenario.servers == 1 && !scenario.queues && scenario.reconfigure_every.count() == 0 &&
      sim_.plant == Plant::none && happens(sim_.random, 800'000)) {
    return ServerType::local;
  }
  const bool is_ssh =
      !sim_.scenario.queues && (sim_.servers.empty() || happens(sim_.random, 700'000));
  return is_ssh ? ServerType::ssh : ServerType::native;
}

void World::add_servers() {
  for (std::size_t i = 0; i < sim_.scenario.servers; ++i) {
    members_.push_back(&sim_.add_server(draw_server_kind()));
    if (happens(sim_.random, 500'000)) {
      members_.back()->install_program();
    }
  }
  sim_.form_group(members_);
}

std::vector<std::string> World::list_for_host() {
  std::vector<std::string> list;
  const std::string own_domain = ".net" + std::to_string(sim_.hosts.size());
  for (Server* server : members_) {
    list.push_back(happens(sim_.random, sim_.scenario.alias_share)
                       ? server->add_address(server->name() + own_domain)
                       : server->address());
  }
  for (std::size_t left = list.size(); left > 1; --left) {
    std::swap(list[left - 1], list[sim_.random.below(left)]);
  }
  if (sim_.planted(Plant::majority_off_by_one)) {
    list.pop_back();
  }
  return list;
}

void World::add_users() {
  const Scenario& scenario = sim_.scenario;
  std::vector<std::string> names{kLockName};
  while (names.size() < scenario.locks) {
    names.push_back(kLockName + std::to_string(names.size()));
  }
  if (scenario.deploys) {
    add_deployers();
  }
  while (users_.size() < scenario.clients) {
    add_users_to(sim_.add_host(list_for_host()), names);
  }
  for (std::size_t left = scenario.pipelines; left > 0; --left) {
    add_pipeline(happens(sim_.random, 700'000) ? names : std::vector{names.front()});
  }
  add_shell_scripts();
  if (scenario.freezes) {
    users_.push_back(std::make_unique<Freezer>(sim_.add_host(list_for_host()), kLockName));
  }
  if (scenario.breaks) {
    users_.push_back(std::make_unique<Breaker>(sim_.add_host(list_for_host())));
  }
  if (scenario.upgrades) {
    users_.push_back(std::make_unique<Upgrader>(sim_.add_host(list_for_host())));
  }
  for (int left = scenario.prunes ? 2 : 0; left > 0; --left) {
    users_.push_back(std::make_unique<Pruner>(sim_.add_host(list_for_host())));
  }
}

void World::add_users_to(Host& host, const std::vector<std::string>& names) {
  const Scenario& scenario = sim_.scenario;
  const auto draw = [&](std::uint32_t share) { return happens(sim_.random, share); };
  if (draw(scenario.package_share)) {
    users_.push_back(std::make_unique<PackageHost>(host, packages_));
    return;
  }
  if (draw(scenario.once_share)) {
    users_.push_back(std::make_unique<OwnerScript>(host, kLockName));
    return;
  }
  host.keeps_state = !draw(scenario.container_share);
  const bool has_two = users_.size() + 1 < scenario.clients && draw(scenario.neighbor_share);
  const auto shared =
      has_two && draw(500'000) ? std::make_shared<std::weak_ptr<Process>>() : nullptr;
  for (int left = has_two ? 2 : 1; left > 0; --left) {
    users_.push_back(std::make_unique<LeaseUser>(host, names, shared));
  }
}

void World::add_deployers() {
  const auto all = std::make_shared<Deployments>();
  all->are_numbered = happens(sim_.random, 300'000);
  while (users_.size() < sim_.scenario.clients) {
    users_.push_back(std::make_unique<Deployer>(sim_.add_host(list_for_host()), all));
  }
}

std::vector<Host*> World::add_pipeline(const std::vector<std::string>& names) {
  const std::string key = "pipeline " + std::to_string(sim_.next_number());
  const auto pipeline = std::make_shared<Pipeline>(Pipeline{.key = key, .names = names});
  std::vector<Host*> hosts;
  const auto add_host = [&]() -> Host& {
    Host& host = *hosts.emplace_back(&sim_.add_host(list_for_host()));
    for (const std::string& name : names) {
      sim_.checkers.lock(name).reservations.set_key(host.name(), key);
    }
    return host;
  };
  for (int left = 2; left > 0; --left) {
    Host& host = add_host();
    host.keeps_state = happens(sim_.random, 300'000);
    users_.push_back(std::make_unique<PipelineRunner>(host, pipeline));
  }
  if (happens(sim_.random, sim_.scenario.once_share / 2)) {
    users_.push_back(std::make_unique<OwnerScript>(add_host(), names.front(), key));
  }
  reserved_names_.insert(reserved_names_.end(), names.begin(), names.end());
  return hosts;
}

void World::set_wall_clocks() {
  const WallTime error = sim_.scenario.wall_error;
  WallTime fastest{};
  for (const auto& host : sim_.hosts) {
    host->wall_offset = std::chrono::floor<WallTime>(between(sim_.random, -error, error));
    fastest = std::max(fastest, host->wall_offset);
  }
  for (const std::string& name : reserved_names_) {
    sim_.checkers.lock(name).reservations.set_fastest_clock(true_wall_time({}) + fastest);
  }
}

RunReport World::run() {
  add_servers();
  add_users();
  set_wall_clocks();
  for (const auto& user : users_) {
    user->start();
  }
  plan_server_faults();
  plan_client_faults();
  run_faulty_phase();
  const Nanoseconds healed_at = sim_.now();
  if (!sim_.findings.first() && !sim_.ends_at) {
    run_healed_phase();
  }

  RunReport report{.finding = sim_.findings.first(),
                   .counts = sim_.counts,
                   .hash = sim_.log.hash(),
                   .last_draw = sim_.random.next(),
                   .simulated = sim_.now(),
                   .healed_in = sim_.now() - healed_at - rested_,
                   .bound = progress_bound() + reserve_delay_,
                   .trace = {sim_.log.lines().begin(), sim_.log.lines().end()}};
  report.counts.add(Seen::events, sim_.schedule.done());
  sim_.checkers.summarize(report);
  sim_.end_processes();
  return report;
}

void World::run_faulty_phase() {
  const auto has_budget = [&] {
    // A run that stops its command and a package's guard wake up often, but that costs little.
    return sim_.schedule.done() - sim_.counts.of(Seen::run_wakeups) -
               sim_.counts.of(Seen::guard_wakeups) +
               kEventsPerProcess * sim_.counts.of(Seen::processes) <
           sim_.scenario.events_max;
  };
  while (!sim_.findings.first() && (sim_.ends_at || has_budget()) &&
         sim_.step(sim_.ends_at.value_or(sim_.scenario.faulty))) {
  }
}

// Any waiter would evict the holder of an abandoned lock, so all users give up and stay away. A
// store that has lost writes may bring back a holder whose release it had confirmed.
void World::run_resting_phase() {
  const Scenario& scenario = sim_.scenario;
  if (!scenario.rests || scenario.loses_records() || scenario.restore_every.count() != 0 ||
      !std::ranges::all_of(users_, &User::can_rest)) {
    return;
  }
  const Nanoseconds began = sim_.now();
  for (const auto& user : users_) {
    user->begin_rest();
  }
  const Nanoseconds given_up_by = began + std::chrono::seconds(2);
  const Nanoseconds end = given_up_by + kReconnecting + 2 * scenario.slow_max;
  while (!sim_.findings.first() && !sim_.ends_at && sim_.step(end)) {
  }
  sim_.checkers.check_abandoned(given_up_by);
  rested_ = sim_.now() - began;
}

void World::run_healed_phase() {
  sim_.heal();
  on_healed();
  run_resting_phase();
  for (const auto& user : users_) {
    user->heal();
  }
  reserve_delay_ = sim_.checkers.reserve_delay();
  const Nanoseconds bound = progress_bound() + reserve_delay_;
  const Nanoseconds deadline = sim_.now() + bound;
  while (!sim_.findings.first() && !is_settled()) {
    if (sim_.step(sim_.ends_at.value_or(deadline))) {
      continue;
    }
    if (sim_.ends_at) {
      return;
    }
    std::string text = "the faults stopped " + std::to_string(bound.count() / 1'000'000) +
                       " ms ago, and the run has not settled:";
    for (const auto& user : users_) {
      text += user->is_satisfied() ? "" : ' ' + user->describe() + ';';
    }
    sim_.findings.add(sim_.now(), sim_.scenario.forming ? "forming" : "progress", text);
    return;
  }
}

bool World::is_settled() const {
  return std::ranges::all_of(users_, [](const auto& user) { return user->is_satisfied(); });
}

// The engine has to notice dead connections and open new ones, and dead holders have to be waited
// out. Then the users get the lock one after the other.
Nanoseconds World::progress_bound() const {
  const Scenario& scenario = sim_.scenario;
  const Nanoseconds whole = Nanoseconds(scenario.lease + scenario.stop) * scenario.lease_times_max;
  const Nanoseconds turn =
      Nanoseconds(scenario.lease) * scenario.lease_times_max + std::chrono::seconds(3);
  // A pipeline's `reserve` may have died with its lease, and its reservation may have to expire.
  const Nanoseconds pipeline =
      std::chrono::seconds(15) + 3 * turn + 4 * scenario.lease + 2 * scenario.wall_error;
  const Nanoseconds bound = kReconnecting + 2 * scenario.slow_max + whole * 5 +
                            turn * static_cast<std::int64_t>(scenario.clients) +
                            pipeline * static_cast<std::int64_t>(scenario.pipelines);
  return bound * (scenario.clocks == ClockFaults::unbounded ? 4 : 1);
}

}  // namespace dexlock::sim
