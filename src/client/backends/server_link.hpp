// Creates links to lock servers. Each kind is described in its own source file.
//
// Threads: as Link.
#pragma once

#include <chrono>
#include <cstddef>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/backends/ssh/ssh_command.hpp"
#include "client/config/config.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"
#include "net/socket_address.hpp"
#include "net/tls_context.hpp"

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

struct LocalLinkOptions {
  std::filesystem::path path;
  std::string shown;
  std::chrono::milliseconds lock_wait{3000};  // below what calls wait: so they can tell who writes
};

[[nodiscard]] std::unique_ptr<Link> make_local_link(boost::asio::io_context& loop,
                                                    LocalLinkOptions options,
                                                    Link::Handlers handlers);

// `tls`: asked whenever it connects, since certificates are renewed, on a thread that may hang; an
// error is told by on_down. Empty: without TLS.
[[nodiscard]] std::unique_ptr<Link> make_socket_link(boost::asio::io_context& loop,
                                                     SocketAddress address,
                                                     std::function<Result<TlsContext>()> tls,
                                                     Link::Handlers handlers);

struct SshLinkOptions {
  SshTarget target;
  std::vector<std::string> ssh_options;
  std::string root;                  // the store's directory there
  std::string literal;               // see client/config/remote_path.hpp
  std::vector<std::string> misread;  // also there
  bool allow_unsynced = false;
  bool looks = false;              // makes no store where there is none
  ConnectionPool* pool = nullptr;  // where one may be taken from and left
};

[[nodiscard]] std::unique_ptr<Link> make_ssh_link(boost::asio::io_context& loop,
                                                  SshLinkOptions options, Link::Handlers handlers);

}  // namespace dexlock
