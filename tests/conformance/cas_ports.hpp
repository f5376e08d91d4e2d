// The acceptor in a real PostgreSQL database and in a real Kubernetes API server.
//
// Threads: one.
#pragma once

#include <memory>
#include <string>

#include "conformance/acceptor_port.hpp"

namespace dexlock::testing {

// These return an empty text if the server is installed.
std::string why_no_postgresql();
std::string why_no_kubernetes();

std::unique_ptr<AcceptorPort> make_postgresql_port();
// All ports of a process share one API server, and each has its own namespace.
std::unique_ptr<AcceptorPort> make_kubernetes_port();

}  // namespace dexlock::testing
