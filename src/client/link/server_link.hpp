// Creates the link to one of the configured servers, whatever its kind.
//
// Threads: as Link.
#pragma once

#include <cstddef>
#include <memory>

#include "client/config/config.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"

namespace boost::asio {
class io_context;
}

namespace dexlock {

// `loop` is the event loop of `runtime`.
[[nodiscard]] std::unique_ptr<Link> make_server_link(Runtime& runtime,
                                                     boost::asio::io_context& loop,
                                                     const Config& config, std::size_t server,
                                                     Link::Handlers handlers,
                                                     const ServerLinkUse& use);

}  // namespace dexlock
