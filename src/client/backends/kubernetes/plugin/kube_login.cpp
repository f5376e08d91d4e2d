#include "client/backends/kubernetes/plugin/kube_login.hpp"

#include <algorithm>
#include <ctime>
#include <map>
#include <utility>
#include <vector>

#include "base/try.hpp"
#include "client/backends/kubernetes/plugin/credential_plugin.hpp"
#include "client/backends/kubernetes/plugin/json_path.hpp"
#include "net/tls/openssl_tls.hpp"

namespace dexlock {
namespace {

// The kubelet replaces a token at least two minutes before it expires.
constexpr std::chrono::seconds kKubeFilesTrusted{30};
constexpr std::chrono::seconds kRejectionTolerated{30};

// The TLS context changes only with the certificates, because a change closes all connections.
Result<void> prepare_tls(KubeAccess& access, const KubeAccess* previous) {
  const KubeContext& now = access.context;
  TRY(now.check_token());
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

Result<void> run_credential_plugin(KubeAccess& access, KubeLogin::RunProgram run_program) {
  KubeContext& context = access.context;
  std::vector<std::string> settings = context.exec.settings;
  settings.push_back("KUBERNETES_EXEC_INFO=" + plugin_input(context));
  const auto output = run_program(context.exec.command, settings);
  TRY_ASSIGN(PluginCredentials credentials,
             parse_plugin_output(context, output, std::time(nullptr)));
  context.token = std::move(credentials.token);
  context.certificate = std::move(credentials.certificate);
  context.key = std::move(credentials.key);
  access.refresh_at = credentials.refresh_after
                          ? std::chrono::steady_clock::now() + *credentials.refresh_after
                          : std::chrono::steady_clock::time_point::max();
  return {};
}

bool is_json_cut_short(unsigned status, const std::string& body) {
  return body.empty() ? status / 100 == 2 || status == 404
                      : body.starts_with('{') && !nlohmann::json::accept(body);
}

}  // namespace

Result<std::string> KubeLogin::pin(const std::string& address) {
  TRY_ASSIGN(KubeChoice choice, choose_kube_cluster(split_kube_address(address)));
  std::string pinned = pinned_address_text(choice.pinned);
  static_cast<void>(of(pinned, std::move(choice.kubeconfig)));
  return pinned;
}

std::shared_ptr<KubeLogin> KubeLogin::of(const std::string& address, Kubeconfig kubeconfig) {
  struct Logins {
    std::mutex mutex;
    std::map<std::string, std::shared_ptr<KubeLogin>> all;
  };
  // This is never destroyed, because OpenSSL may have shut down by then.
  static auto* const logins = new Logins;
  auto fresh =
      std::make_shared<KubeLogin>(KubeChoice{split_kube_address(address), std::move(kubeconfig)});
  const std::scoped_lock guard(logins->mutex);
  return logins->all.try_emplace(address, std::move(fresh)).first->second;
}

KubeLogin::KubeLogin(KubeChoice choice) : choice_(std::move(choice)) {}

Result<KubeContext> KubeLogin::read_context() {
  if (choice_.pinned.server.empty()) {
    TRY_ASSIGN(choice_, choose_kube_cluster(choice_.pinned));
  }
  const KubeAddress& pinned = choice_.pinned;
  if (!pinned.account.empty()) {
    return read_service_account(pinned.account, pinned.server);
  }
  // The first login reuses the contents, because a kubeconfig in a pipe can be read only once.
  Kubeconfig kubeconfig = std::exchange(choice_.kubeconfig, {});
  if (kubeconfig.empty()) {
    TRY_ASSIGN(kubeconfig, read_kubeconfig(pinned.kubeconfigs, false));
  }
  return read_kube_context(kubeconfig, pinned.context);
}

void KubeLogin::note_accepted() {
  const std::scoped_lock guard(mutex_);
  tolerates_until_ = Clock::time_point::max();
}

bool KubeLogin::note_rejected() {
  const std::scoped_lock guard(mutex_);
  tolerates_until_ = std::min(tolerates_until_, Clock::now() + kRejectionTolerated);
  return Clock::now() < tolerates_until_;
}

KubeAccessPtr KubeLogin::successor_of(const KubeAccessPtr& outdated) {
  const std::scoped_lock guard(mutex_);
  return current_ == outdated ? nullptr : current_;
}

// A new connection does not wait for a refresh. Callers that wait for one load share its result.
Result<KubeAccessPtr> KubeLogin::access(const KubeAccessPtr& outdated, RunProgram run_program) {
  if (auto known = successor_of(outdated)) {
    return known;
  }
  const auto asked_at = Clock::now();
  const std::scoped_lock loading(loading_);
  if (auto known = successor_of(outdated)) {
    return known;
  }
  if (failure_ && failed_at_ > asked_at) {
    return std::unexpected(*failure_);
  }
  auto loaded = load(run_program);
  if (loaded) {
    const std::scoped_lock guard(mutex_);
    current_ = *loaded;
  } else {
    failure_ = loaded.error();
    failed_at_ = Clock::now();
  }
  return loaded;
}

Result<KubeAccessPtr> KubeLogin::load(RunProgram run_program) {
  TRY_ASSIGN(KubeContext context, read_context());
  const auto server = parse_http_server(context.server);
  if (!server || server->url != choice_.pinned.server) {
    return fail(
        Errc::bad_config,
        context.origin() +
            " now names another server, but this program or the dex-lock "
            "command that started it uses the locks at " +
            choice_.pinned.server +
            "; change the kubeconfig back, or restart them if the same cluster has a new address");
  }
  context.name_space = choice_.pinned.name_space;
  KubeAccess next{
      {*server}, std::move(context), std::chrono::steady_clock::now() + kKubeFilesTrusted};
  TRY_ASSIGN(next.proxy, choose_kube_proxy(next.context, next));
  next.tls_name = next.context.server_name;
  next.title = "API server " + next.route();
  next.source = next.origin();
  next.trust_remedy = "check the address and the certificate authority of " + next.source;
  next.is_cut_short = is_json_cut_short;
  if (!next.context.server.starts_with("http://")) {
    if (!next.context.exec.command.empty()) {
      TRY(run_credential_plugin(next, run_program));
    }
    TRY(prepare_tls(next, current_.get()));
  }
  return std::make_shared<const KubeAccess>(std::move(next));
}

}  // namespace dexlock
