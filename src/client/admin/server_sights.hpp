// What is known of the servers, for people and programs that look on.
//
// Threads: as BlockingQueries.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "client/admin/blocking_queries.hpp"
#include "client/admin/write_probe.hpp"
#include "dexlock/inspection.hpp"
#include "net/certificate_expiry.hpp"
#include "protocol/wire/self_report.hpp"

namespace dexlock {

// From what is known already.
[[nodiscard]] ServersStatus servers_sight(const BlockingQueries& queries);

struct ServerChecks {
  ServersStatus status;             // A server with a problem has no vote here.
  std::vector<SelfReport> reports;  // by server
  std::map<std::size_t, WriteResult> writes = {};
};

// A monitor may lack the permission to write, without anything being wrong.
enum class WriteDenial { is_problem, is_allowed };

// Measures each connected server, and checks that this client can write a new lock to it.
[[nodiscard]] ServerChecks check_servers(BlockingQueries& queries, WriteProbe& write_probe,
                                         WriteDenial denial = WriteDenial::is_problem);

// Checks the dates of this client's TLS files, if it is connected with them.
[[nodiscard]] CertificateFinding check_own_certificate(const BlockingQueries& queries);

}  // namespace dexlock
