// Upgrades a table, so that each lock has its own key in the registry, and the root has the spans
// in use. "An upgraded table" in docs/internals/cas.md has the steps and their proof.
//
// Threads: as BlockingCas.
#pragma once

#include <map>
#include <string>

#include "client/backends/cas/blocking_cas.hpp"

namespace dexlock {

// The store must take batches.
[[nodiscard]] Result<StoreUpgrade> upgrade_cas_table(BlockingCas& store);

// Returns true if all 16 shards exist and are closed.
[[nodiscard]] bool are_all_closed(const std::map<std::string, RegistryShard>& shards);

}  // namespace dexlock
