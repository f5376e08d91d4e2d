// Chooses the proxy through which an API server is reached. No error quotes a proxy's URL, because
// it can contain a password.
//
// Threads: any.
#pragma once

#include <optional>
#include <string>

#include "client/backends/kubernetes/plugin/kube_address.hpp"
#include "client/backends/kubernetes/plugin/kubeconfig.hpp"

namespace dexlock {

struct KubeProxy {
  enum class Kind { http, https, socks5 };
  Kind kind = Kind::http;
  std::string host;
  std::string port;
  std::string user;
  std::string password;
  std::string shown;  // This is the URL without the user and the password.
  std::string remedy;

  friend bool operator==(const KubeProxy&, const KubeProxy&) = default;
};

// Returns no proxy if the connection is direct.
[[nodiscard]] Result<std::optional<KubeProxy>> choose_kube_proxy(const KubeContext& context,
                                                                 const KubeServer& server);

// Hides the credentials of the URLs in another program's message.
[[nodiscard]] std::string without_url_credentials(std::string text);

}  // namespace dexlock
