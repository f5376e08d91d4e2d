#include "sim/world/migration_world.hpp"

#include <algorithm>
#include <functional>
#include <iterator>
#include <memory>
#include <utility>

#include "sim/runtime/server.hpp"
#include "sim/users/lease_user.hpp"

namespace dexlock::sim {

void prepare_migration(Scenario& scenario, Random& random) {
  scenario.servers = std::min<std::size_t>(scenario.servers, 3);
  scenario.clients = std::min<std::size_t>(scenario.clients, 3);
  scenario.locks = between(random, 1U, 2U);
  scenario.jobs = scenario.modes == ModeKind::exclusive && happens(random, 500'000);
  scenario.store_share = 500'000;
  scenario.freezes = false;
  scenario.brief = false;           // A lock is idle while it moves, even if clients are waiting.
  scenario.exit_share = 1'000'000;  // Only a new process reads the new list of servers.
  // Raising the epoch needs every server.
  scenario.wipe_every = Nanoseconds(0);
  scenario.tear_record = 0;
}

void MigrationWorld::add_servers() {
  const bool returns = happens(sim_.random, 600'000);
  route_.resize(returns && happens(sim_.random, 300'000) ? 3 : 2);
  for (MigrationStop& stop : route_) {
    while (stop.servers.size() < sim_.scenario.servers) {
      stop.servers.push_back(&sim_.add_server(draw_server_kind()));
    }
    stop.group = sim_.form_group(stop.servers).id;
    stop.addresses = addresses_of(stop.servers);
  }
  members_ = route_.front().servers;
  for (std::size_t stop = route_.size() - 1; returns && stop > 0; --stop) {
    route_.push_back(route_[stop - 1]);
  }
}

void MigrationWorld::add_users() {
  MigrationPlan plan{.route = route_,
                     .switch_clients = std::bind_front(&MigrationWorld::switch_clients, this)};
  while (plan.names.size() < sim_.scenario.locks) {
    plan.names.push_back(kLockName + std::to_string(plan.names.size()));
  }
  while (users_.size() < sim_.scenario.clients) {
    const std::string& name = plan.names[sim_.random.below(plan.names.size())];
    Host& host = sim_.add_host(list_for_host());
    host.keeps_state = !happens(sim_.random, sim_.scenario.container_share);
    hosts_of_lock_[name].push_back(&host);
    users_.push_back(std::make_unique<LeaseUser>(host, std::vector{name}));
  }
  for (std::size_t left = sim_.scenario.pipelines; left > 0; --left) {
    const std::string& name = plan.names[sim_.random.below(plan.names.size())];
    std::ranges::copy(add_pipeline({name}), std::back_inserter(hosts_of_lock_[name]));
  }
  users_.push_back(std::make_unique<Migrator>(sim_.add_host(list_for_host()), std::move(plan)));
}

// A new host uses the new servers at once, and the other hosts follow one by one. A process that is
// already running keeps its old list.
void MigrationWorld::switch_clients(const std::string& name, const MigrationStop& stop) {
  sim_.trace([&] { return "the clients of " + name + " begin to use the new servers"; });
  servers_of_lock_[name] = stop.addresses;
  Host& first = sim_.add_host(stop.addresses);
  users_.push_back(std::make_unique<LeaseUser>(first, std::vector{name}));
  users_.back()->start();
  for (Host* host : hosts_of_lock_[name]) {
    sim_.after(between(sim_.random, Nanoseconds(1), 2 * sim_.scenario.lease),
               [this, host, name] { host->configure(servers_of_lock_[name]); });
  }
  hosts_of_lock_[name].push_back(&first);
}

// The users may have to wait for the migration, which has to wait for the users before them.
Nanoseconds MigrationWorld::progress_bound() const {
  return 3 * (std::ssize(route_) - 1) * World::progress_bound();
}

}  // namespace dexlock::sim
