#include "client/backends/kubernetes/plugin/kube_api.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "net/http/http_message.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kKubeConnectionsMax = 32;
constexpr std::size_t kKubeMessageBytesMax = 400;
constexpr std::chrono::seconds kKubeReloadRetry{10};
// A call fails instead of waiting longer than this for Retry-After, which would look like silence.
constexpr std::chrono::seconds kKubePauseAwaited{3};
constexpr std::chrono::milliseconds kKubePauseStep{250};
constexpr std::chrono::milliseconds kKubeHolderPause{500};

bool has_status_cause(const KubeReply& reply, const char* reason) {
  const nlohmann::json& causes = json_at(reply.body, {"details", "causes"});
  return std::any_of(causes.begin(), causes.end(), [reason](const nlohmann::json& cause) {
    return json_text_at(cause, {"reason"}) == reason;
  });
}

// The API server answers an expired client certificate with a plain 401.
std::string rejection_text(const KubeAccess& access) {
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  return "the API server rejected the credentials of " + access.origin() +
         (access.tls && access.tls->dates().expires < now
              ? ", whose client certificate has expired; renew it"
              : "; renew the token or the client certificate");
}

// A proxy in front of the server might quote the request, including its token.
std::string server_message(const KubeReply& reply, const std::string& token) {
  std::string text = json_text_at(reply.body, {"message"});
  if (text.empty() || (!token.empty() && text.contains(token))) {
    return "the API server returned HTTP status " + std::to_string(reply.status);
  }
  text.resize(std::min(text.size(), kKubeMessageBytesMax));
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~' || c == '|'; }, ' ');
  return text;
}

}  // namespace

KubeApi::KubeApi(const CasStoreOptions& options, PluginLoop& loop)
    : loop_(loop),
      login_(KubeLogin::of(options.address)),
      run_program_(options.run_program),
      pool_(loop, {.connections = kKubeConnectionsMax}, [this](ConnectionEvents events) {
        return std::make_shared<HttpConnection>(loop_, access_, std::move(events));
      }) {}

void KubeApi::call(KubeRequest request, Handler handler) {
  send(std::make_shared<Call>(
      Call{std::move(request), std::move(handler), Clock::now() + kKubePauseAwaited}));
}

void KubeApi::set_holding(bool is_holding) {
  is_holding_ = is_holding;
  if (is_holding_) {
    paused_until_ = std::min(paused_until_, Clock::now() + kKubeHolderPause);
  }
}

std::string KubeApi::why_waiting() const {
  if (awaits_credentials()) {
    return "the credentials were not ready in time; check that kubectl works, and that its "
           "credential plugin is not waiting for a login";
  }
  if (access_ && access_->proxy) {
    return "no answer in time from " + access_->route() + "; " + access_->proxy->remedy;
  }
  return {};
}

std::string KubeApi::message_of(const KubeRequest& request) const {
  const KubeContext& context = access_->context;
  std::string target = access_->path_prefix;
  if (request.is_for_leases) {
    target += "/apis/coordination.k8s.io/v1/namespaces/" + context.name_space + "/leases";
  }
  HttpHeaders headers{{"Host", access_->host_header}, {"Accept", "application/json"}};
  if (access_->tls && !context.token.empty()) {
    headers["Authorization"] = "Bearer " + context.token;
  }
  if (!request.body.empty()) {
    headers["Content-Type"] = "application/json";
  }
  return http_message(request.method, target + request.path, headers, request.body);
}

void KubeApi::send(const std::shared_ptr<Call>& call) {
  if (Clock::now() < paused_until_) {
    hold_back(call);
    return;
  }
  with_access([this, call](const Result<void>& ready) {
    if (!ready) {
      call->handler(std::unexpected(ready.error()));
      return;
    }
    pool_.call(message_of(call->request),
               [this, call, used = access_](const Result<HttpResponse>& response) {
                 response ? on_response(call, used, *response)
                          : call->handler(std::unexpected(response.error()));
               });
  });
}

void KubeApi::on_response(const std::shared_ptr<Call>& call, const KubeAccessPtr& used,
                          const HttpResponse& response) {
  if (response.status == 429) {
    paused_until_ = Clock::now() + (is_holding_ ? kKubeHolderPause : response.retry_after);
    hold_back(call);
    return;
  }
  if (response.status == 401) {
    on_rejected(call, used);
    return;
  }
  if (call->request.is_for_leases && (response.status / 100 == 2 || response.status == 404)) {
    login_->note_accepted();
  }
  const KubeReply reply{response.status, nlohmann::json::parse(response.body, nullptr, false)};
  if (response.status == 403 && !std::exchange(call->has_probed, true)) {
    confirm_refusal(call, reply);
  } else {
    call->handler(reply);
  }
}

void KubeApi::hold_back(const std::shared_ptr<Call>& call) {
  paused_.push_back(call);
  if (paused_.size() == 1) {
    pause_check_ = loop_.after(kKubePauseStep, [this] { release_paused(); });
  }
}

void KubeApi::release_paused() {
  for (const auto& call : std::exchange(paused_, {})) {
    paused_until_ < call->until ? send(call) : call->handler(KubeReply{429, {}});
  }
}

// The fault may lie with the connection. Credentials that have worked are therefore tried on a new
// one first, without waiting for a credential plugin.
void KubeApi::on_rejected(const std::shared_ptr<Call>& call, const KubeAccessPtr& used) {
  pool_.renew_connections();
  const bool may_pass = login_->note_rejected();
  if (may_pass && !std::exchange(call->has_reconnected, true)) {
    if (used == access_) {
      reload();
    }
    send(call);
  } else if (!std::exchange(call->has_reloaded, true)) {
    is_usable_ = is_usable_ && used != access_;
    send(call);
  } else {
    call->handler(KubeReply{401, {}, may_pass});
  }
}

// An API server that has just started refuses everything until it has loaded the roles. A refusal
// is therefore final only if it is repeated after the server has reported that it is ready.
void KubeApi::confirm_refusal(const std::shared_ptr<Call>& call, const KubeReply& refusal) {
  const auto on_probed = [this, call,
                          why = error_of(refusal).text](const Result<KubeReply>& probe) {
    if (probe && (probe->status == 200 || probe->status == 404)) {
      send(call);
    } else {
      call->handler(fail(Errc::no_quorum, why + " (or wait, if the API server is still starting)"));
    }
  };
  send(std::make_shared<Call>(Call{.request = {"GET", "/readyz", {}, false},
                                   .handler = on_probed,
                                   .until = call->until,
                                   .has_probed = true}));
}

Error KubeApi::error_of(const Result<KubeReply>& reply) const {
  if (!reply) {
    return reply.error();
  }
  const unsigned status = reply->status;
  const std::string& name_space = access_->context.name_space;
  const std::string why = server_message(*reply, access_->context.token);
  if (status == 401) {
    return {reply->may_pass ? Errc::no_quorum : Errc::not_permitted, rejection_text(*access_)};
  }
  if (has_status_cause(*reply, "NamespaceTerminating")) {
    return {Errc::bad_config, why +
                                  "; its locks are being deleted, so stop all clients, and see "
                                  "\"Recover from lost Leases\" in docs/kubernetes.md"};
  }
  if (json_text_at(reply->body, {"details", "kind"}) == "namespaces") {
    return {Errc::bad_config,
            why + " at " + access_->url +
                "; check that your other clients use this cluster and namespace | "
                "if it has never had locks, create it with kubectl create namespace " +
                name_space + access_->context.kubectl_option() +
                " | if it was deleted, see \"Recover from lost Leases\" in docs/kubernetes.md"};
  }
  // Kubernetes has no codes for the next three causes. It never translates its messages.
  const std::string message = json_text_at(reply->body, {"message"});
  if (status >= 500 && message.contains("database space exceeded")) {
    return {Errc::store_full, "the cluster's etcd is full (" + why +
                                  "); ask the cluster's administrator to free space in it"};
  }
  if (status == 403 && message.contains("status unknown for quota")) {
    return {Errc::store_busy, why + "; wait until the cluster has counted the Leases"};
  }
  if (status == 403 && message.contains("exceeded quota")) {
    return {Errc::store_full, why + "; raise the quota, or remove locks with dex-lock prune"};
  }
  if (status == 403) {
    return {Errc::not_permitted, why + "; check that the namespace " + name_space +
                                     " exists, and bind the Role from docs/kubernetes.md in it"};
  }
  if (status == 429) {
    return {Errc::store_busy, "the API server is overloaded (HTTP status 429); try again later"};
  }
  if (status >= 500 || status == 408) {
    return {Errc::no_quorum, why + "; check the cluster with kubectl get --raw '/readyz?verbose'" +
                                 access_->context.kubectl_option()};
  }
  return {Errc::bad_config, why + "; check that " + access_->context.server +
                                " is a Kubernetes API server, and that no policy rejects Leases"};
}

// Credentials that are merely due are still used while their successors are loaded.
void KubeApi::with_access(std::function<void(const Result<void>&)> handler) {
  if (!is_usable_ || Clock::now() >= reload_at_) {
    reload();
  }
  if (is_usable_) {
    handler({});
    return;
  }
  waiting_.push_back(std::move(handler));
}

void KubeApi::reload() {
  if (std::exchange(is_loading_, true)) {
    return;
  }
  loop_.in_background([login = login_, outdated = access_, run_program = run_program_,
                       then = alive_.only(
                           [this](const Result<KubeAccessPtr>& loaded) { on_loaded(loaded); })] {
    return [then = then, loaded = login->access(outdated, run_program)]() mutable { then(loaded); };
  });
}

void KubeApi::on_loaded(const Result<KubeAccessPtr>& loaded) {
  is_loading_ = false;
  if (!loaded) {
    reload_at_ = Clock::now() + kKubeReloadRetry;
    const bool may_pass = access_ && !is_usable_ && login_->note_rejected();
    is_usable_ = access_ != nullptr;  // The server may accept the old credentials again.
    release_waiting(fail(may_pass ? Errc::no_quorum : loaded.error().code, loaded.error().text));
    return;
  }
  const KubeAccessPtr previous = std::exchange(access_, *loaded);
  reload_at_ = access_->refresh_at;
  is_usable_ = true;
  if (previous && (previous->tls != access_->tls || previous->proxy != access_->proxy)) {
    pool_.renew_connections();
  }
  release_waiting({});
}

void KubeApi::release_waiting(const Result<void>& result) {
  for (const auto& handler : std::exchange(waiting_, {})) {
    handler(result);
  }
}

}  // namespace dexlock
