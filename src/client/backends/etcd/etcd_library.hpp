// The plugin that talks gRPC, loaded when an etcd server is configured (os/plugin.hpp).
//
// Threads: the event loop's.
#pragma once

#include <boost/asio/io_context.hpp>
#include <memory>

#include "client/backends/etcd/rules/service.hpp"
#include "dexlock/error.hpp"
#include "net/plugin_loop.hpp"

namespace dexlock {

// bad_config: it is not there, and what to do. `loop` must outlive the service.
[[nodiscard]] Result<std::unique_ptr<EtcdService>> make_etcd_service(
    boost::asio::io_context& loop, const EtcdService::Options& options);

}  // namespace dexlock
