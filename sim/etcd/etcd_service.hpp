// Replaces the gRPC plugin. It carries the calls of the shipped etcd link to the simulated cluster
// and enforces their timeouts. Most injected etcd bugs are changes to these calls.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "client/backends/etcd/rules/service.hpp"
#include "sim/etcd/etcd_cluster.hpp"
#include "sim/runtime/process.hpp"

namespace dexlock::sim {

// Returns the endpoint HOST:PORT of a member.
[[nodiscard]] std::string etcd_endpoint(std::size_t member);

// `on_revision` receives the revision of each linearizable outcome that the link has processed.
[[nodiscard]] std::unique_ptr<EtcdService> make_simulated_etcd_service(
    Process& process, EtcdCluster& cluster, const EtcdService::Options& options,
    std::function<void(std::int64_t)> on_revision);

}  // namespace dexlock::sim
