#include "client/backends/server_link.hpp"

#include <functional>
#include <optional>
#include <utility>

#include "client/backends/cas/cas_link.hpp"
#include "client/backends/cas/cas_plugins.hpp"
#include "client/backends/etcd/etcd_library.hpp"
#include "client/backends/etcd/etcd_link.hpp"

namespace dexlock {

std::unique_ptr<Link> make_server_link(Runtime& runtime, boost::asio::io_context& loop,
                                       const Config& config, std::size_t server,
                                       Link::Handlers handlers, const ServerLinkUse& use) {
  const ServerEntry& entry = config.servers.at(server);
  if (entry.kind == ServerEntry::Kind::dir) {
    return make_local_link(loop, {.path = entry.path, .shown = entry.shown}, std::move(handlers));
  }
  if (entry.kind == ServerEntry::Kind::socket) {
    std::function<Result<TlsContext>()> tls;
    if (entry.socket.kind == SocketAddress::Kind::tls) {
      tls = [files = config.tls] { return make_tls(TlsSide::client, files); };
    }
    return make_socket_link(loop, entry.socket, std::move(tls), std::move(handlers));
  }
  if (entry.kind == ServerEntry::Kind::etcd) {
    return make_etcd_link(runtime,
                          {.access =
                               [endpoints = entry.endpoints,
                                tls = entry.etcd_tls ? std::optional(config.tls) : std::nullopt,
                                user_file = config.etcd_user_file] {
                                 return read_etcd_access(endpoints, tls ? &*tls : nullptr,
                                                         user_file);
                               },
                           .prefix = config.etcd_prefix,
                           .shown = entry.shown,
                           .idle = config.etcd_idle,
                           .remembered_file = use.etcd_file,
                           .make_service = std::bind_front(make_etcd_service, std::ref(loop)),
                           .looks = use.looks},
                          std::move(handlers));
  }
  if (entry.is_cas()) {
    return make_cas_link(
        runtime,
        {.shown = entry.shown,
         .format = entry.kind == ServerEntry::Kind::postgresql ? "postgresql" : "kubernetes",
         .max_timeout = entry.max_timeout,
         .looks = use.looks,
         .make_store = [&loop, entry,
                        looks = use.looks] { return make_cas_store(loop, entry, !looks); }},
        std::move(handlers));
  }
  const bool own_path = !entry.path.empty();
  return make_ssh_link(
      loop,
      {.target = {.user_host = entry.user_host, .port = entry.port, .shown = entry.shown},
       .ssh_options = config.ssh_options,
       .root = own_path ? entry.path : config.remote_path.path,
       .literal = own_path ? "" : config.remote_path.literal,
       .misread = own_path ? std::vector<std::string>() : misread_paths(config.remote_path.path),
       .allow_unsynced = config.allow_unsynced,
       .looks = use.looks,
       .pool = use.pool},
      std::move(handlers));
}

}  // namespace dexlock
