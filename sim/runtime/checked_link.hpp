// The outermost layer of every simulated link. It shows the checkers what the engine sends and
// receives, may kill the process before each message, and drops what a killed process sends.
//
// Threads: none.
#pragma once

#include <memory>

#include "sim/runtime/forwarding_link.hpp"

namespace dexlock::sim {

class Process;

[[nodiscard]] std::unique_ptr<Link> make_checked_link(Process& process,
                                                      const LinkFactory& make_inner,
                                                      Link::Handlers handlers);

}  // namespace dexlock::sim
