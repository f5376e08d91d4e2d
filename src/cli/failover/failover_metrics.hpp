// What is known of packages, locks and lock servers, as text for Prometheus.
//
// Threads: reads the clock; else pure.
#pragma once

#include <string>

#include "cli/inspect/site_reading.hpp"

namespace dexlock {

[[nodiscard]] std::string failover_metrics(const SiteReading& site);

}  // namespace dexlock
