// Serves requests with queues of more than 64 waiters, for stores that have no long-lived server.
// Each lock's OverflowQueue is a separate entry of the volatile table, which older versions ignore.
//
// Invariants:  acquiring, renewing and releasing a lock without waiters does not touch that entry.
// Threads:     as EmbeddedAcceptor.
#pragma once

#include <string>

#include "protocol/paxos/message.hpp"
#include "protocol/wire/where.hpp"
#include "store/embedded_acceptor.hpp"

namespace dexlock {

// Returns the key of the entry, for Storage::aside(). A lock name cannot contain '#'.
[[nodiscard]] inline std::string overflow_key(const std::string& name) { return name + "#queue"; }

// Works like EmbeddedAcceptor::serve(). The answer has a summary if it cannot list every waiter.
[[nodiscard]] Reply serve_with_overflow(EmbeddedAcceptor& acceptor, const Where& where,
                                        const std::string& name, const Request& request);

}  // namespace dexlock
