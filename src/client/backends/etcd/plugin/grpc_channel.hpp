// Calls to one endpoint. They normally share one connection, which the first call opens. A silent
// connection stays open next to its replacement, because it may only be slow.
//
// Invariants:  each call ends exactly once, never from inside start(); none after the channel is
//              destroyed;
//              nothing is sent twice: what was under way on a connection that ends is unavailable;
//              a connection that carries only streams is closed if it does not answer a ping.
// Threads:     the event loop's.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/backends/etcd/plugin/grpc_session.hpp"
#include "net/plugin_loop.hpp"
#include "net/tls_context.hpp"

namespace dexlock {

class GrpcChannel {
 public:
  // `endpoint`: HOST:PORT. Without `tls` it is plain.
  GrpcChannel(std::shared_ptr<PluginLoop> loop, std::string endpoint, TlsContext tls);
  GrpcChannel(const GrpcChannel&) = delete;
  GrpcChannel& operator=(const GrpcChannel&) = delete;
  ~GrpcChannel();

  class Connection;
  // Of a call that has been started; it may have ended.
  struct Started {
    std::weak_ptr<Connection> connection;
    GrpcSession::Stream stream = 0;
  };
  Started start(const GrpcCall& call, const GrpcHandlers& handlers);
  // One more message of a stream.
  static void send(const Started& started, const std::string& message);
  // No handler of it is called any more.
  static void cancel(const Started& started);

  // New calls avoid the connections that are silent now, until those receive something.
  void avoid_silent_connections();
  // New calls never use the current connections.
  void retire_connections();

 private:
  [[nodiscard]] std::shared_ptr<Connection> choose_connection();

  std::shared_ptr<PluginLoop> loop_;
  std::string endpoint_;
  TlsContext tls_;
  std::vector<std::shared_ptr<Connection>> connections_;  // The oldest is first.
};

}  // namespace dexlock
