// One HTTP/1.1 connection to the API server. It carries one request at a time.
//
// Threads: the event loop's. A handler must not destroy the connection.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "client/backends/kubernetes/plugin/kube_stream.hpp"
#include "net/call_pool.hpp"

namespace dexlock {

struct KubeResponse {
  unsigned status = 0;
  std::string body;
  std::chrono::seconds retry_after{};  // This is at least a second, even without the header.
  bool closes = false;                 // The connection accepts no further request.
};

class KubeConnection {
 public:
  using Request = std::string;  // This is the complete message.
  using Response = KubeResponse;

  KubeConnection(PluginLoop& loop, KubeAccessPtr access, ConnectionEvents events);
  KubeConnection(const KubeConnection&) = delete;
  KubeConnection& operator=(const KubeConnection&) = delete;
  ~KubeConnection();

  // If `on_part` is set, it receives the body of a 200 response in parts, which may be empty.
  void send(const std::string& request, std::function<void(KubeResponse)> handler,
            std::function<void(std::string_view)> on_part = {});

 private:
  struct Parser;

  void parse(std::string_view bytes);
  void finish();
  void on_end(const Error& why);

  const KubeAccessPtr access_;
  const ConnectionEvents events_;
  std::string input_;
  std::unique_ptr<Parser> parser_;  // This exists while a response is expected.
  std::function<void(KubeResponse)> handler_;
  std::function<void(std::string_view)> on_part_;
  KubeStream stream_;
};

}  // namespace dexlock
