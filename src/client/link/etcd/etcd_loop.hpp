// The event loop as the plugin for etcd sees it (etcd/event_loop.hpp).
//
// Threads: the event loop's.
#pragma once

#include <boost/asio/io_context.hpp>
#include <memory>

#include "etcd/event_loop.hpp"

namespace dexlock {

// `loop` must outlive it.
[[nodiscard]] std::shared_ptr<EtcdLoop> make_etcd_loop(boost::asio::io_context& loop);

}  // namespace dexlock
