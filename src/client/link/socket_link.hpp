// The link to a native lock server that listens on a socket: unix, tcp or tls.
//
// Threads: as Link.
#pragma once

#include <functional>
#include <memory>

#include "client/engine/link.hpp"
#include "transport/socket_address.hpp"
#include "transport/tls_context.hpp"

namespace boost::asio {
class io_context;
}

namespace dexlock {

// `tls`: asked whenever it connects, since certificates are renewed, on a thread that may hang; an
// error is told by on_down. Empty: without TLS.
[[nodiscard]] std::unique_ptr<Link> make_socket_link(boost::asio::io_context& loop,
                                                     SocketAddress address,
                                                     std::function<Result<TlsContext>()> tls,
                                                     Link::Handlers handlers);

}  // namespace dexlock
