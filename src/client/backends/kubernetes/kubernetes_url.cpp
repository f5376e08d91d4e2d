#include "client/backends/kubernetes/kubernetes_url.hpp"

#include <fmt/format.h>

#include "base/hidden_passwords.hpp"
#include "base/quoted_text.hpp"
#include "client/config/url_parts.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kNamespaceBytesMax = 63;

}  // namespace

Result<ServerEntry> parse_kubernetes_url(std::string_view url) {
  auto [place, parameters] = split_url(url);
  place.remove_suffix(place.ends_with('/') ? 1 : 0);
  const bool is_namespace =
      place.size() <= kNamespaceBytesMax && !place.starts_with('-') && !place.ends_with('-') &&
      place.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string_view::npos;
  const auto is_known = [](std::string_view parameter) {
    return (parameter.starts_with("context=") && parameter != "context=") ||
           parameter == "credentials=service-account";
  };
  if (!is_namespace || parameters.size() > 1 || (!parameters.empty() && !is_known(parameters[0]))) {
    return fail(
        Errc::bad_config,
        fmt::format(
            "lock server {}: use kubernetes://NAMESPACE, optionally with either ?context=NAME or "
            "?credentials=service-account; a namespace has only lowercase letters, digits and -, "
            "and the API server's address comes from the pod or the kubeconfig",
            quoted_text(with_passwords_hidden(url))));
  }
  ServerEntry entry;
  entry.shown = fmt::format("kubernetes://{}", place);
  for (const std::string_view parameter : parameters) {
    append_parameter(entry.shown, parameter);
  }
  entry.address = entry.shown;
  return entry;
}

}  // namespace dexlock
