// Opens a tunnel with HTTP CONNECT, or with SOCKS5 (RFC 1928 and 1929). The proxy resolves the
// server's name. The caller carries the bytes. No error quotes the proxy, which knows the password.
//
// Threads: a plain value.
#pragma once

#include <string>
#include <string_view>

#include "net/http/http_proxy.hpp"

namespace dexlock {

class ProxyHandshake {
 public:
  // Both must outlive the handshake.
  ProxyHandshake(const HttpProxy& proxy, const HttpServer& server)
      : proxy_(proxy), server_(server) {}

  // Takes the received bytes, which are none at first, and returns the bytes to send.
  [[nodiscard]] Result<std::string> advance(std::string_view received);
  [[nodiscard]] bool is_done() const { return step_ == Step::done; }

 private:
  enum class Step { start, http_status, socks_method, socks_login, socks_status, done };

  std::string start();
  Result<std::string> read_http_status();
  Result<std::string> read_socks_login();
  std::string socks_request();
  Result<std::string> read_socks_status();

  const HttpProxy& proxy_;
  const HttpServer& server_;
  Step step_ = Step::start;
  std::string input_;
};

}  // namespace dexlock
