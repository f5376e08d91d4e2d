#include "kubernetes/kube_login.hpp"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <map>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "kubernetes/base64.hpp"
#include "kubernetes/json_path.hpp"
#include "lock/try.hpp"
#include "tls/openssl_tls.hpp"

namespace dexlock {
namespace {

// The kubelet replaces a token at least two minutes before it expires.
constexpr std::chrono::seconds kKubeFilesTrusted{30};
constexpr std::chrono::seconds kPluginHeadStart{60};
constexpr std::chrono::seconds kPluginPause{10};

std::string kube_variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

bool is_visible_ascii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

bool is_namespace_name(std::string_view name) {
  return name.size() <= 63 && !name.starts_with('-') && !name.ends_with('-') &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string_view::npos;
}

std::string percent_decoded(std::string_view text) {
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

struct KubeAddress {
  std::string name_space;
  std::string context;
};

// The configuration has already checked the syntax.
KubeAddress split_kube_address(std::string_view address) {
  constexpr std::string_view kContext = "?context=";
  address.remove_prefix(std::string_view("kubernetes://").size());
  const std::size_t query = address.find(kContext);
  return {std::string(address.substr(0, query)),
          query == std::string_view::npos
              ? ""
              : percent_decoded(address.substr(query + kContext.size()))};
}

// The error does not quote the URL, which could contain a password.
Result<void> locate_server(KubeAccess& access) {
  const std::string_view url = access.context.server;
  const bool is_plain = url.starts_with("http://");
  const std::size_t scheme = is_plain ? 7 : url.starts_with("https://") ? 8 : 0;
  const std::string_view rest = url.substr(scheme);
  const std::string_view place = rest.substr(0, rest.find('/'));
  const std::size_t colon = place.ends_with(']') ? std::string_view::npos : place.rfind(':');
  const std::string_view host = place.substr(0, colon);
  const bool has_brackets = host.starts_with('[') && host.ends_with(']');
  access.host = has_brackets ? host.substr(1, host.size() - 2) : host;
  access.port = colon != std::string_view::npos ? place.substr(colon + 1) : is_plain ? "80" : "443";
  access.host_header = place;
  access.path_prefix = rest.substr(place.size());
  access.path_prefix.erase(access.path_prefix.find_last_not_of('/') + 1);
  std::uint16_t port = 0;
  const char* const end = access.port.data() + access.port.size();
  if (std::from_chars(access.port.data(), end, port).ptr != end || port == 0 ||
      access.host.empty() || place.contains('@') || rest.contains('?') || !is_visible_ascii(url)) {
    return fail(Errc::bad_config, "the server of " + access.origin() +
                                      " is not valid; it must be https://HOST[:PORT][/PATH]");
  }
  return {};
}

// The time is only used to refresh the credentials early, so an unusual zone does no harm.
std::chrono::steady_clock::time_point plugin_refresh_time(const std::string& expiry) {
  std::tm parts{};
  if (::strptime(expiry.c_str(), "%Y-%m-%dT%H:%M:%S", &parts) == nullptr) {
    return std::chrono::steady_clock::time_point::max();
  }
  const std::chrono::seconds left(::timegm(&parts) - std::time(nullptr));
  return std::chrono::steady_clock::now() +
         std::clamp<std::chrono::seconds>(left - kPluginHeadStart, kPluginPause,
                                          std::chrono::days(1));
}

std::string plugin_input(const KubeContext& context) {
  std::string text = R"({"kind":"ExecCredential","apiVersion":)" +
                     json_literal(context.exec.api_version) + R"(,"spec":{"interactive":false)";
  if (context.exec.wants_cluster) {
    text += R"(,"cluster":{"server":)" + json_literal(context.server) + R"(,"tls-server-name":)" +
            json_literal(context.server_name) + R"(,"certificate-authority-data":")" +
            to_base64(context.authority) + "\"}";
  }
  return text + "}}";
}

// The TLS context changes only with the certificates, because a change closes all connections.
Result<void> prepare_tls(KubeAccess& access, const KubeAccess* previous) {
  const KubeContext& now = access.context;
  if (!is_visible_ascii(now.token)) {
    return fail(Errc::bad_config, "the token of " + access.origin() +
                                      " contains a space or an invalid character; replace it");
  }
  if (previous != nullptr && previous->context.authority == now.authority &&
      previous->context.certificate == now.certificate && previous->context.key == now.key) {
    access.tls = previous->tls;
    return {};
  }
  auto tls = make_openssl_https(now.certificate, now.key, now.authority);
  if (!tls) {
    return fail(Errc::bad_config, "cannot use " + tls.error().text +
                                      "; check the PEM certificates and key of " + access.origin());
  }
  access.tls = std::move(*tls);
  return {};
}

}  // namespace

std::string KubeAccess::origin() const {
  return context.name.empty() ? "the pod's service account"
                              : "the kubeconfig context \"" + context.name + "\"";
}

std::shared_ptr<KubeLogin> KubeLogin::of(const CasStoreOptions& options) {
  struct Logins {
    std::mutex mutex;
    std::map<std::string, std::shared_ptr<KubeLogin>> all;
  };
  // This is never destroyed, because OpenSSL may have shut down by then.
  static auto* const logins = new Logins;
  auto fresh = std::make_shared<KubeLogin>(options);
  std::string key =
      options.address + '\n' + fresh->pod_server_ + '\n' + fresh->service_account_.string();
  for (const std::filesystem::path& file : fresh->kubeconfigs_) {
    key += '\n' + file.string();
  }
  const std::scoped_lock guard(logins->mutex);
  return logins->all.try_emplace(key, std::move(fresh)).first->second;
}

// The order is kubectl's: KUBECONFIG, the file in the home directory, and then the service account.
KubeLogin::KubeLogin(CasStoreOptions options) : options_(std::move(options)) {
  std::error_code ignored;
  const std::string list = kube_variable("KUBECONFIG");
  for (std::size_t from = 0, to = 0; from < list.size(); from = to + 1) {
    to = std::min(list.find(':', from), list.size());
    if (to > from) {
      kubeconfigs_.push_back(std::filesystem::absolute(list.substr(from, to - from), ignored));
    }
  }
  const std::filesystem::path home = kube_variable("HOME");
  if (list.empty() && !home.empty() && std::filesystem::exists(home / ".kube/config", ignored)) {
    kubeconfigs_.push_back(home / ".kube/config");
  }
  const std::string host = kube_variable("KUBERNETES_SERVICE_HOST");
  const std::string port = kube_variable("KUBERNETES_SERVICE_PORT");
  if (!host.empty() && !port.empty()) {
    pod_server_ = "https://" + (host.contains(':') ? "[" + host + "]" : host) + ":" + port;
  }
  const std::string directory = kube_variable("DEXLOCK_SERVICE_ACCOUNT_DIR");
  service_account_ =
      directory.empty() ? "/var/run/secrets/kubernetes.io/serviceaccount" : directory;
}

Result<KubeContext> KubeLogin::read_context() const {
  const KubeAddress address = split_kube_address(options_.address);
  if (kubeconfigs_.empty() && (pod_server_.empty() || !address.context.empty())) {
    return fail(Errc::bad_config,
                "no kubeconfig was found; set KUBECONFIG or create ~/.kube/config, or run in a pod "
                "without ?context=");
  }
  const std::string& name = current_ ? current_->context.name : address.context;
  TRY_ASSIGN(KubeContext context, kubeconfigs_.empty()
                                      ? read_service_account(service_account_, pod_server_)
                                      : read_kubeconfig(kubeconfigs_, name));
  if (current_ && context.server != current_->context.server) {
    return fail(Errc::bad_config,
                current_->origin() + " now names another server; restart this program to use it");
  }
  const std::string& chosen = current_ ? current_->context.name_space : address.name_space;
  if (!chosen.empty() || context.name_space.empty()) {
    context.name_space = chosen.empty() ? "default" : chosen;
  }
  if (!is_namespace_name(context.name_space)) {
    return fail(Errc::bad_config,
                "the default namespace is not a valid name; write kubernetes://NAMESPACE");
  }
  return context;
}

Result<void> KubeLogin::run_plugin(KubeAccess& access) const {
  KubeContext& context = access.context;
  std::vector<std::string> settings = context.exec.settings;
  settings.push_back("KUBERNETES_EXEC_INFO=" + plugin_input(context));
  const auto output = options_.run_program(context.exec.command, settings);
  if (!output) {
    std::string hint = context.exec.install_hint;
    std::ranges::replace(hint, '\n', ' ');
    return fail(Errc::not_permitted, "cannot get credentials: " + output.error().text +
                                         "; check that kubectl works with " + access.origin() +
                                         (hint.empty() ? "" : " | " + hint));
  }
  const auto credential = nlohmann::json::parse(*output, nullptr, false);
  context.token = json_text_at(credential, {"status", "token"});
  context.certificate = json_text_at(credential, {"status", "clientCertificateData"});
  context.key = json_text_at(credential, {"status", "clientKeyData"});
  if (context.token.empty() && context.certificate.empty()) {
    return fail(Errc::not_permitted,
                "cannot get credentials: " + context.exec.command.front() +
                    " printed no ExecCredential; check that kubectl works with " + access.origin());
  }
  access.refresh_at =
      plugin_refresh_time(json_text_at(credential, {"status", "expirationTimestamp"}));
  return {};
}

Result<KubeAccessPtr> KubeLogin::access(const KubeAccessPtr& outdated) {
  const std::scoped_lock guard(mutex_);
  if (current_ && current_ != outdated) {
    return current_;
  }
  KubeAccess next{.refresh_at = std::chrono::steady_clock::now() + kKubeFilesTrusted};
  TRY_ASSIGN(next.context, read_context());
  TRY(locate_server(next));
  if (!next.context.server.starts_with("http://")) {
    if (!next.context.exec.command.empty()) {
      TRY(run_plugin(next));
    }
    TRY(prepare_tls(next, current_.get()));
  }
  current_ = std::make_shared<const KubeAccess>(std::move(next));
  return current_;
}

}  // namespace dexlock
