#include "client/backends/kubernetes/plugin/kube_proxy.hpp"

#include <cstddef>

namespace dexlock {

Result<std::optional<HttpProxy>> choose_kube_proxy(const KubeContext& context,
                                                   const HttpServer& server) {
  const bool is_service_account = context.name.empty();
  if (is_service_account && context.proxy_url.empty()) {
    return std::nullopt;
  }
  return choose_http_proxy(server, context.proxy_url, "check proxy-url in " + context.origin());
}

std::string without_url_credentials(std::string text) {
  if (text.ends_with("...)")) {  // The message may have been cut in the middle of a password.
    text = text.substr(0, text.rfind(' ')) + " ...)";
  }
  for (std::size_t at = text.find('@'); at != std::string::npos; at = text.find('@', at + 1)) {
    const std::size_t word = text.rfind(' ', at) + 1;
    const std::size_t scheme = text.find("://", word);
    if (const std::size_t colon = text.find(':', scheme < at ? scheme + 3 : word); colon < at) {
      text.replace(colon + 1, at - colon - 1, "***");
      at = text.find('@', colon);
    }
  }
  return text;
}

}  // namespace dexlock
