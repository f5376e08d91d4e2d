#include "net/http/http_proxy.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <string_view>

#include "net/no_proxy.hpp"
#include "net/percent_encoding.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kSocksFieldBytesMax = 255;

struct ProxyVariable {
  std::string name;
  std::string value;
};

ProxyVariable proxy_variable(const char* upper, const char* lower) {
  for (const char* name : {upper, lower}) {
    if (const char* value = std::getenv(name); value != nullptr && *value != '\0') {
      return {name, value};
    }
  }
  return {upper, ""};
}

std::optional<HttpProxy> parse_proxy_url(std::string_view url) {
  HttpProxy proxy;
  std::string scheme = "http";
  if (const std::size_t end = url.find("://"); end != std::string_view::npos) {
    scheme = url.substr(0, end);
    std::ranges::transform(scheme, scheme.begin(),
                           [](char c) { return static_cast<char>(c | 0x20); });
    url.remove_prefix(end + 3);
  }
  // The last @ counts, so that no part of an unescaped password is taken for the host.
  if (const std::size_t at = url.rfind('@'); at != std::string_view::npos) {
    const std::size_t colon = std::min(url.find(':'), at);
    proxy.user = percent_decoded(url.substr(0, colon));
    proxy.password = colon < at ? percent_decoded(url.substr(colon + 1, at - colon - 1)) : "";
    url.remove_prefix(at + 1);
  }
  const auto place =
      parse_http_server((scheme == "http" ? "http://" : "https://") + std::string(url));
  if (!place || (place->host.contains(':') && !url.starts_with('['))) {
    return std::nullopt;
  }
  proxy.host = place->host;
  proxy.port = place->port;
  proxy.shown = scheme + "://" + place->host_header;
  if (scheme == "socks5" || scheme == "socks5h") {
    proxy.kind = HttpProxy::Kind::socks5;
    proxy.port = place->host_header.ends_with(':' + place->port) ? place->port : "1080";
  } else if (scheme == "https") {
    proxy.kind = HttpProxy::Kind::https;
  } else if (scheme != "http") {
    return std::nullopt;
  }
  return proxy;
}

}  // namespace

Result<std::optional<HttpProxy>> choose_http_proxy(const HttpServer& server, std::string url,
                                                   std::string remedy) {
  const bool is_plain = server.url.starts_with("http://");
  if (url.empty()) {
    const ProxyVariable wanted = proxy_variable("HTTPS_PROXY", "https_proxy");
    const ProxyVariable exempt = proxy_variable("NO_PROXY", "no_proxy");
    if (wanted.value.empty() || is_plain ||
        bypasses_proxy(server.host, server.port, exempt.value)) {
      return std::nullopt;
    }
    url = wanted.value;
    remedy = "check " + wanted.name + ", or add " + server.host + " to " + exempt.name +
             " to connect directly";
  }
  auto proxy = parse_proxy_url(url);
  if (!proxy) {
    return fail(Errc::bad_config,
                "the proxy's URL must be SCHEME://[USER:PASSWORD@]HOST[:PORT], with the scheme "
                "http, https or socks5; " +
                    remedy);
  }
  if (proxy->kind == HttpProxy::Kind::socks5 &&
      std::max({proxy->user.size(), proxy->password.size(), server.host.size()}) >
          kSocksFieldBytesMax) {
    return fail(
        Errc::bad_config,
        "SOCKS5 limits the user, the password and the server's name to 255 bytes; " + remedy);
  }
  if (proxy->kind == HttpProxy::Kind::https && is_plain) {
    return fail(Errc::bad_config, "an https:// proxy needs an https:// server; " + remedy);
  }
  proxy->remedy = remedy;
  return proxy;
}

}  // namespace dexlock
