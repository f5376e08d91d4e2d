// The plugin that talks gRPC, loaded when an etcd server is configured (system/plugin.hpp).
//
// Threads: the event loop's.
#pragma once

#include <boost/asio/io_context.hpp>
#include <memory>

#include "dexlock/error.hpp"
#include "etcd/event_loop.hpp"
#include "etcd/service.hpp"

namespace dexlock {

// Returns the event loop as the plugin sees it. `loop` must outlive it.
[[nodiscard]] std::shared_ptr<EtcdLoop> make_etcd_loop(boost::asio::io_context& loop);

// bad_config: it is not there, and what to do. `loop` must outlive the service.
[[nodiscard]] Result<std::unique_ptr<EtcdService>> make_etcd_service(
    boost::asio::io_context& loop, const EtcdService::Options& options);

}  // namespace dexlock
