// The stream of bytes to a server. It consists of up to four layers: TCP, TLS to a proxy, a
// tunnel through that proxy, and TLS to the server.
//
// Threads: the event loop's. No handler is called from inside a call. A handler must not destroy
//          the stream.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/http/http_route.hpp"
#include "net/http/proxy_handshake.hpp"
#include "net/plugin_loop.hpp"
#include "os/alive.hpp"

namespace dexlock {

class HttpStream {
 public:
  struct Handlers {
    std::function<void()> on_open;
    std::function<void(std::string_view)> on_bytes;
    std::function<void(const Error&)> on_end;  // No handler is called after it.
  };

  HttpStream(PluginLoop& loop, HttpRoutePtr route, Handlers handlers);

  void send(std::string bytes) { send_below(layers_.size(), std::move(bytes)); }
  // Closes the stream, and calls on_end immediately unless the stream has already ended.
  void end(Errc code, const std::string& why);

 private:
  // A layer is either TLS or a tunnel.
  struct Layer {
    std::unique_ptr<TlsSession> tls;
    std::optional<ProxyHandshake> tunnel;
  };

  void on_connected();
  void receive(std::string bytes);
  bool open_layer(std::size_t index, std::string_view received);
  void send_below(std::size_t index, std::string bytes);
  void end_tls(std::size_t index, const Error& error);

  PluginLoop& loop_;
  const HttpRoutePtr route_;
  const Handlers handlers_;
  std::unique_ptr<PluginWire> wire_;  // This is null after the end.
  std::vector<Layer> layers_;         // The first one is directly above TCP.
  std::size_t open_layers_ = 0;
  bool is_open_ = false;
  Alive alive_;
};

}  // namespace dexlock
