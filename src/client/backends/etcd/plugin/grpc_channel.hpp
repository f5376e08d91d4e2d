// Calls to one endpoint, over one connection: it is made for the first call, and anew for the first
// one after it has ended.
//
// Invariants:  each call ends exactly once, never from inside start(); none after the channel is
//              destroyed;
//              nothing is sent twice: what was under way on a connection that ends is unavailable;
//              a connection on which nothing came for the whole time of a call, or after a ping
//              while something is under way, is given up.
// Threads:     the event loop's.
#pragma once

#include <memory>
#include <string>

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

 private:
  std::shared_ptr<PluginLoop> loop_;
  std::string endpoint_;
  TlsContext tls_;
  std::shared_ptr<Connection> connection_;
};

}  // namespace dexlock
