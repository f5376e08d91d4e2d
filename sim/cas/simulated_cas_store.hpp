// The adapter through which a simulated process reaches the simulated compare-and-swap store. The
// injected bugs of the backend are here, because each is equivalent to a store that misinforms it.
//
// Threads: none.
#pragma once

#include "sim/cas/cas_server.hpp"

namespace dexlock::sim {

inline constexpr const char* kSimulatedBucket = "s3://locks/all?endpoint=http://127.0.0.1:9000";

// A link with a single PostgreSQL connection sends its calls one at a time.
enum class CasCallOrder { concurrent, one_at_a_time };

// Makes every PostgreSQL, Kubernetes or S3 entry lead to `server`, through the shipped link.
void route_cas_links(Simulation& sim, CasServer& server,
                     CasCallOrder order = CasCallOrder::concurrent);

}  // namespace dexlock::sim
