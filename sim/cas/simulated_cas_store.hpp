// The adapter through which a simulated process reaches the simulated compare-and-swap store. The
// injected bugs of the backend are here, because each is equivalent to a store that misinforms it.
//
// Threads: none.
#pragma once

#include "sim/cas/cas_server.hpp"

namespace dexlock::sim {

// A link with a single PostgreSQL connection sends its calls one at a time.
enum class CasCallOrder { concurrent, one_at_a_time };

// Makes every PostgreSQL or Kubernetes entry lead to `server`, through the shipped link.
void route_cas_links(Simulation& sim, CasServer& server,
                     CasCallOrder order = CasCallOrder::concurrent);

}  // namespace dexlock::sim
