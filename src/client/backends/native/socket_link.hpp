// Creates a link to a native server.
//
// Threads: as Link.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <string>

#include "client/engine/link.hpp"
#include "net/socket_address.hpp"
#include "net/tls_context.hpp"

namespace boost::asio {
class io_context;
}

namespace dexlock {

// `tls`: asked whenever it connects, since certificates are renewed, on a thread that may hang; an
// error is told by on_down. Empty: without TLS.
[[nodiscard]] std::unique_ptr<Link> make_socket_link(boost::asio::io_context& loop,
                                                     SocketAddress address,
                                                     std::function<Result<TlsContext>()> tls,
                                                     Link::Handlers handlers,
                                                     std::filesystem::path certificate = {});

}  // namespace dexlock
