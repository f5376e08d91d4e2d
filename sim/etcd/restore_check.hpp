// Creates the shipped etcd link on a simulated service, and wraps it in the `restored` checker. A
// client must refuse a cluster that is behind a revision that the client has received or saved. It
// must not refuse any other cluster.
//
// Threads: none.
#pragma once

#include <memory>

#include "sim/etcd/etcd_cluster.hpp"
#include "sim/runtime/process.hpp"

namespace dexlock::sim {

[[nodiscard]] std::unique_ptr<Link> make_checked_etcd_link(Process& process, EtcdCluster& cluster,
                                                           const ServerEntry& entry,
                                                           Link::Handlers handlers,
                                                           const ServerLinkUse& use);

}  // namespace dexlock::sim
