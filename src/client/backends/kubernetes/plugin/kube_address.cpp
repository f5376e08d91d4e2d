#include "client/backends/kubernetes/plugin/kube_address.hpp"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>

namespace dexlock {

std::string kube_percent_decoded(std::string_view text) {
  std::string plain;
  for (std::size_t at = 0; at < text.size(); ++at) {
    unsigned char byte = 0;
    const char* digits = text.data() + at + 1;
    const bool is_escape = text[at] == '%' && at + 2 < text.size() &&
                           std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2;
    plain += is_escape ? static_cast<char>(byte) : text[at];
    at += is_escape ? 2 : 0;
  }
  return plain;
}

namespace {

std::string percent_encoded(std::string_view text) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string encoded;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const bool is_plain = c > ' ' && c <= '~' && c != '%' && c != '&';
    encoded += is_plain ? std::string{c} : std::string{'%', kDigits[byte / 16], kDigits[byte % 16]};
  }
  return encoded;
}

}  // namespace

KubeAddress split_kube_address(std::string_view text) {
  const auto take_until = [&text](char end) {
    const std::string_view part = text.substr(0, text.find(end));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
    return part;
  };
  text.remove_prefix(std::string_view("kubernetes://").size());
  KubeAddress address{.name_space = std::string(take_until('?'))};
  while (!text.empty()) {
    const std::string_view name = take_until('=');
    const std::string value = kube_percent_decoded(take_until('&'));
    if (name == "context") {
      address.context = value;
    } else if (name == "credentials") {
      address.wants_service_account = true;
    } else if (name == "server") {
      address.server = value;
    } else if (name == "kubeconfig") {
      address.kubeconfigs.emplace_back(value);
    } else if (name == "account") {
      address.account = value;
    }
  }
  return address;
}

std::string pinned_address_text(const KubeAddress& address) {
  std::string text =
      "kubernetes://" + address.name_space + "?server=" + percent_encoded(address.server);
  text += address.account.empty() ? "&context=" + percent_encoded(address.context)
                                  : "&account=" + percent_encoded(address.account.native());
  for (const std::filesystem::path& file : address.kubeconfigs) {
    text += "&kubeconfig=" + percent_encoded(file.native());
  }
  return text;
}

bool is_visible_ascii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

std::string shown_setting(std::string text) {
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' ' || c == 0x7f; }, '?');
  return text;
}

bool is_namespace_name(std::string_view name) {
  return name.size() <= 63 && !name.starts_with('-') && !name.ends_with('-') &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string_view::npos;
}

std::optional<KubeServer> parse_kube_server(std::string_view url) {
  KubeServer server;
  const bool is_plain = url.starts_with("http://");
  const std::size_t scheme = is_plain ? 7 : url.starts_with("https://") ? 8 : 0;
  const std::string_view rest = url.substr(scheme);
  const std::string_view place = rest.substr(0, rest.find('/'));
  const std::size_t colon = place.ends_with(']') ? std::string_view::npos : place.rfind(':');
  const std::string_view host = place.substr(0, colon);
  const bool has_brackets = host.starts_with('[') && host.ends_with(']');
  server.host = has_brackets ? host.substr(1, host.size() - 2) : host;
  server.port = colon != std::string_view::npos ? place.substr(colon + 1) : is_plain ? "80" : "443";
  server.host_header = place;
  server.path_prefix = rest.substr(place.size());
  server.path_prefix.erase(server.path_prefix.find_last_not_of('/') + 1);
  std::uint16_t port = 0;
  const char* const end = server.port.data() + server.port.size();
  if (std::from_chars(server.port.data(), end, port).ptr != end || port == 0 ||
      server.host.empty() || place.contains('@') || rest.contains('?') || !is_visible_ascii(url)) {
    return std::nullopt;
  }
  server.url = is_plain ? "http://" : "https://";
  for (const char c : host) {
    server.url += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }
  server.url += ':' + std::to_string(port) + server.path_prefix;
  return server;
}

}  // namespace dexlock
