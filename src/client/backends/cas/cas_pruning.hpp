// Removes unused locks from a compare-and-swap store, and keeps their tokens increasing. The
// section "Pruning" of docs/internals/cas.md has the steps and their proof.
//
// Threads: as BlockingCas.
#pragma once

#include <cstddef>

#include "client/backends/cas/blocking_cas.hpp"

namespace dexlock {

// Returns how many locks were removed. A lock is kept if it has been used since the plan.
[[nodiscard]] Result<std::size_t> remove_cas_locks(BlockingCas& store, const RemoveRecords& plan);

}  // namespace dexlock
