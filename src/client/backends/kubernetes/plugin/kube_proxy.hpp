// Chooses the proxy through which an API server is reached. No error quotes a proxy's URL, because
// it can contain a password.
//
// Threads: any.
#pragma once

#include <optional>
#include <string>

#include "client/backends/kubernetes/plugin/kube_address.hpp"
#include "client/backends/kubernetes/plugin/kubeconfig.hpp"
#include "net/http/http_proxy.hpp"

namespace dexlock {

// Returns no proxy if the connection is direct.
[[nodiscard]] Result<std::optional<HttpProxy>> choose_kube_proxy(const KubeContext& context,
                                                                 const HttpServer& server);

// Hides the credentials of the URLs in another program's message.
[[nodiscard]] std::string without_url_credentials(std::string text);

}  // namespace dexlock
