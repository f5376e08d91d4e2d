#include "client/backends/kubernetes/plugin/credential_plugin.hpp"

#include <algorithm>

#include "client/backends/kubernetes/plugin/json_path.hpp"
#include "client/backends/kubernetes/plugin/kube_address.hpp"
#include "client/backends/kubernetes/plugin/kube_proxy.hpp"
#include "net/http/base64.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kPluginHeadStart{60};
constexpr std::chrono::seconds kPluginPause{10};

std::optional<std::chrono::seconds> plugin_refresh_delay(const std::string& expiry,
                                                         std::time_t now) {
  const auto expires_at = parse_expiry_time(expiry);
  if (!expires_at) {
    return std::nullopt;
  }
  const std::chrono::seconds left(*expires_at - now);
  return std::clamp<std::chrono::seconds>(left - kPluginHeadStart, kPluginPause,
                                          std::chrono::days(1));
}

}  // namespace

std::string plugin_input(const KubeContext& context) {
  nlohmann::json spec{{"interactive", false}};
  if (context.exec.wants_cluster) {
    spec["cluster"] = {{"server", context.server},
                       {"tls-server-name", context.server_name},
                       {"certificate-authority-data", to_base64(context.authority)}};
    if (!context.proxy_url.empty()) {
      spec["cluster"]["proxy-url"] = context.proxy_url;
    }
  }
  return json_text(
      {{"kind", "ExecCredential"}, {"apiVersion", context.exec.api_version}, {"spec", spec}});
}

Result<PluginCredentials> parse_plugin_output(const KubeContext& context,
                                              const Result<std::string>& output, std::time_t now) {
  if (!output) {
    std::string hint = context.exec.install_hint;
    std::ranges::replace_if(
        hint, [](char c) { return c == '\n' || c == '\t'; }, ' ');
    return fail(
        must_correct(output.error().code) ? Errc::not_permitted : Errc::no_quorum,
        "cannot get credentials: " + one_line(without_url_credentials(output.error().text)) +
            "; check that kubectl works with " + context.origin() +
            (hint.empty() ? "" : " | " + one_line(hint)));
  }
  const auto root = nlohmann::json::parse(*output, nullptr, false);
  const auto field = [&root](const char* name) { return json_text_at(root, {"status", name}); };
  PluginCredentials credentials{
      .token = field("token"),
      .certificate = field("clientCertificateData"),
      .key = field("clientKeyData"),
      .refresh_after = plugin_refresh_delay(field("expirationTimestamp"), now)};
  if (credentials.token.empty() && credentials.certificate.empty()) {
    return fail(Errc::not_permitted,
                "cannot get credentials: " + one_line(context.exec.command.front()) +
                    " printed no ExecCredential; check that kubectl works with " +
                    context.origin());
  }
  return credentials;
}

}  // namespace dexlock
