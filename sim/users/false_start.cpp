#include "sim/users/false_start.hpp"

#include <algorithm>
#include <cstddef>
#include <iterator>

#include "client/admin/admin.hpp"
#include "sim/runtime/host.hpp"
#include "sim/runtime/process.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {
namespace {

// The operator's list lacks a server, which therefore stays closed.
void give_up_incompletely(Process& process, std::vector<std::string> addresses) {
  const auto omitted = process.sim().random.below(addresses.size());
  addresses.erase(addresses.begin() + static_cast<std::ptrdiff_t>(omitted));
  static_cast<void>(give_up_migration(process, process.host().context_for(addresses)));
}

void raise_epoch_while_closed(Process& process, const std::vector<Server*>& servers) {
  Simulation& sim = process.sim();
  std::vector<Server*> closed;
  std::ranges::copy_if(servers, std::back_inserter(closed), &Server::is_closed_to_new_names);
  sim.trace([&] {
    return process.name() + " raises the epoch while " + std::to_string(closed.size()) + " of " +
           std::to_string(servers.size()) + " servers are closed";
  });
  const Epoch next{servers.front()->identity().proposed.value().epoch.value + 1};
  static_cast<void>(raise_epoch(process, process.host().context_for(addresses_of(servers)), next));
  const auto has_entered = [next](const Server* server) {
    return server->identity().proposed.value().epoch >= next;
  };
  if (!process.alive() || std::ranges::none_of(servers, has_entered)) {
    return;
  }
  for (Server* server : closed) {
    if (server->is_closed_to_new_names()) {
      sim.findings.add(sim.now(), "migration",
                       "the group has entered a new epoch, and " + server->name() +
                           " has lost its vote because it is closed for a migration");
    }
  }
}

}  // namespace

void run_false_start(Process& process, const std::vector<Server*>& servers,
                     const std::vector<std::string>& destination) {
  Host& host = process.host();
  Remarks remarks;
  static_cast<void>(begin_migration(process, host.context_for(addresses_of(servers)),
                                    host.context_for(destination), {}, remarks));
  if (process.alive() && servers.size() > 1 && happens(process.sim().random, 700'000)) {
    give_up_incompletely(process, addresses_of(servers));
  }
  if (process.alive()) {
    raise_epoch_while_closed(process, servers);
  }
}

}  // namespace dexlock::sim
