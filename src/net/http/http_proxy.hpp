// Chooses the proxy for a server. No error quotes a proxy's URL, because it can contain a password.
//
// Threads: any.
#pragma once

#include <optional>
#include <string>

#include "dexlock/error.hpp"
#include "net/http/http_url.hpp"

namespace dexlock {

struct HttpProxy {
  enum class Kind { http, https, socks5 };
  Kind kind = Kind::http;
  std::string host;
  std::string port;
  std::string user;
  std::string password;
  std::string shown;  // This is the URL without the user and the password.
  std::string remedy;

  friend bool operator==(const HttpProxy&, const HttpProxy&) = default;
};

// Without a `url`, HTTPS_PROXY and NO_PROXY decide. Returns no proxy if the connection is direct.
[[nodiscard]] Result<std::optional<HttpProxy>> choose_http_proxy(const HttpServer& server,
                                                                 std::string url = {},
                                                                 std::string remedy = {});

}  // namespace dexlock
