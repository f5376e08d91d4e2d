// The link from a simulated process to a simulated native or SSH server. It uses the shipped
// native protocol code for everything that travels as text.
//
// Threads: none.
#pragma once

#include <memory>

#include "client/config/server_entry.hpp"
#include "client/engine/link.hpp"

namespace dexlock::sim {

class Process;

[[nodiscard]] std::unique_ptr<Link> make_simulated_link(Process& process, const ServerEntry& entry,
                                                        Link::Handlers handlers);

}  // namespace dexlock::sim
