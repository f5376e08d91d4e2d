// The acceptor in a real PostgreSQL database, a real Kubernetes API server and a real S3 server.
//
// Threads: one.
#pragma once

#include <memory>
#include <string>

#include "stores/conformance/acceptor_port.hpp"

namespace dexlock::testing {

// These return an empty text if the server is installed.
std::string why_no_postgresql();
std::string why_no_kubernetes();
std::string why_no_s3();

std::unique_ptr<AcceptorPort> make_postgresql_port();
// All ports of a process share one API server, and each has its own namespace.
std::unique_ptr<AcceptorPort> make_kubernetes_port();
// All ports of a process share one server, and each has its own prefix.
std::unique_ptr<AcceptorPort> make_s3_port();

}  // namespace dexlock::testing
