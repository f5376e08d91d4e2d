// Injects the client's bugs by changing what the shipped engine sends and receives. Only runs with
// an injected bug have this layer.
//
// Threads: none.
#pragma once

#include <memory>

#include "client/config/config.hpp"
#include "sim/runtime/forwarding_link.hpp"

namespace dexlock::sim {

class Process;

[[nodiscard]] std::unique_ptr<Link> make_planted_link(Process& process, const Config& config,
                                                      const LinkFactory& make_inner,
                                                      Link::Handlers handlers);

}  // namespace dexlock::sim
