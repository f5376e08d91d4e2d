// The administration of a compare-and-swap store. docs/internals/cas.md explains why its changes
// are safe.
//
// Threads: as ExternalAdmin.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/backends/cas/cas_lock.hpp"
#include "client/backends/cas/failover_wait.hpp"

namespace dexlock {

// Passes the sorted names of all locks to `handler`. The link also uses this to answer ListKeys.
void list_lock_names(CasStore& store, const CasStore::Handler<std::vector<std::string>>& handler);

// The link's parts must exist for as long as `is_open` is true.
[[nodiscard]] std::unique_ptr<ExternalAdmin> make_cas_admin(const CasPlace& place,
                                                            const FailoverWait& failover_wait,
                                                            std::shared_ptr<const bool> is_open,
                                                            AdminWait wait);

}  // namespace dexlock
