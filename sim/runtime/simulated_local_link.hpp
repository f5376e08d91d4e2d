// The link from a simulated process to a local store. It runs the shipped LocalSession, and models
// only the thread that waits for the disk. Several hosts can share the store, as containers do.
//
// Threads: none.
#pragma once

#include <memory>

#include "client/config/server_entry.hpp"
#include "client/engine/link.hpp"

namespace dexlock::sim {

class Process;

[[nodiscard]] std::unique_ptr<Link> make_simulated_local_link(Process& process,
                                                              const ServerEntry& entry,
                                                              Link::Handlers handlers);

}  // namespace dexlock::sim
