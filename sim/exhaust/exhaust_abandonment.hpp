// A small world in which a decided membership change is abandoned while clients that know it are
// paused, and may resume at any moment. The shipped rules of protocol/paxos/abandonment.hpp decide
// what a server enters and what a client counts. The search fails if the abandoned change and its
// replacement both begin.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <memory>

#include "sim/exhaust/exhaust_plant.hpp"
#include "sim/exhaust/exhaust_search.hpp"

namespace dexlock::sim {

[[nodiscard]] std::unique_ptr<StateSpace> abandonment_space(std::size_t servers, Mistake mistake);

}  // namespace dexlock::sim
