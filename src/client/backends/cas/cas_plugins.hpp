// Creates the adapters for PostgreSQL and Kubernetes. They are plugins, except in a static program.
//
// Threads: the event loop's.
#pragma once

#include <boost/asio/io_context.hpp>
#include <memory>

#include "client/backends/cas/rules/store.hpp"
#include "client/config/server_entry.hpp"

namespace dexlock {

// It fails with bad_config if the adapter is not installed. `loop` must outlive the store.
[[nodiscard]] Result<std::unique_ptr<CasStore>> make_cas_store(boost::asio::io_context& loop,
                                                               const ServerEntry& entry,
                                                               bool may_create);

}  // namespace dexlock
