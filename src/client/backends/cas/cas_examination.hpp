// The checks of `dex-lock doctor` for a compare-and-swap store: those of its adapter, the failover
// settings, and the completeness of the registry. They write nothing.
//
// Threads: the event loop's.
#pragma once

#include <vector>

#include "client/backends/cas/cas_lock.hpp"
#include "client/backends/cas/cas_scan.hpp"

namespace dexlock {

void examine_cas_store(const CasPlace& place, CasScan& scan,
                       const CasStore::Handler<std::vector<StoreFinding>>& handler);

}  // namespace dexlock
