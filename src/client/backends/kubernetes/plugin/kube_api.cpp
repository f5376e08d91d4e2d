#include "client/backends/kubernetes/plugin/kube_api.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace dexlock {
namespace {

constexpr std::size_t kKubeConnectionsMax = 32;
constexpr std::size_t kKubeMessageBytesMax = 400;
constexpr std::chrono::seconds kKubeReloadRetry{10};
// A command that only reads waits ten seconds for its first answer.
constexpr std::chrono::milliseconds kKubeFirstLoginLimit{9000};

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
      pool_(loop, {.connections = kKubeConnectionsMax, .setup = kCallLimit},
            [this](ConnectionEvents events) {
              return std::make_shared<KubeConnection>(loop_, access_, std::move(events));
            }) {}

void KubeApi::call(KubeRequest request, Handler handler) {
  send(std::make_shared<Call>(
      Call{std::move(request), std::move(handler), Clock::now() + kCallLimit}));
}

std::string KubeApi::message_of(const KubeRequest& request) const {
  const KubeContext& context = access_->context;
  std::string text = request.method + ' ' + access_->path_prefix;
  if (request.is_for_leases) {
    text += "/apis/coordination.k8s.io/v1/namespaces/" + context.name_space + "/leases";
  }
  text += request.path + " HTTP/1.1\r\nHost: " + access_->host_header +
          "\r\nUser-Agent: dex-lock\r\nAccept: application/json\r\n";
  if (access_->tls && !context.token.empty()) {
    text += "Authorization: Bearer " + context.token + "\r\n";
  }
  if (!request.body.empty()) {
    text +=
        "Content-Type: application/json\r\nContent-Length: " + std::to_string(request.body.size()) +
        "\r\n";
  }
  return text + "\r\n" + request.body;
}

void KubeApi::send(const std::shared_ptr<Call>& call) {
  with_access([this, call](const Result<void>& ready) {
    if (!ready) {
      call->handler(std::unexpected(ready.error()));
      return;
    }
    pool_.call(message_of(call->request),
               [this, call, used = access_](const Result<KubeResponse>& response) {
                 response ? on_response(call, used, *response)
                          : call->handler(std::unexpected(response.error()));
               });
  });
}

void KubeApi::on_response(const std::shared_ptr<Call>& call, const KubeAccessPtr& used,
                          const KubeResponse& response) {
  if (response.closes) {
    pool_.renew_connections();
  }
  if (response.status == 429) {
    pool_.pause(response.retry_after);
    if (Clock::now() + response.retry_after < call->until) {
      send(call);
      return;
    }
  }
  if (response.status == 401 && !std::exchange(call->has_reloaded, true)) {
    is_usable_ = is_usable_ && used != access_;
    send(call);
    return;
  }
  const KubeReply reply{response.status, nlohmann::json::parse(response.body, nullptr, false)};
  if (response.status == 403 && !std::exchange(call->has_probed, true)) {
    confirm_refusal(call, reply);
  } else {
    call->handler(reply);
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
    return {Errc::not_permitted, "the API server rejected the credentials of " + access_->origin() +
                                     "; renew the token or the client certificate"};
  }
  if (why.contains("because it is being terminated")) {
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
  if (status == 403 && why.contains("exceeded quota")) {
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
  if (waiting_.size() == 1) {
    waiting_limit_ = loop_.after(access_ ? kCallLimit : kKubeFirstLoginLimit, [this] {
      release_waiting(fail(Errc::no_quorum,
                           "the credentials were not ready in time; check that kubectl works, and "
                           "that its credential plugin is not waiting for a login"));
    });
  }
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
    release_waiting(std::unexpected(loaded.error()));
    return;
  }
  const KubeAccessPtr previous = std::exchange(access_, *loaded);
  reload_at_ = access_->refresh_at;
  is_usable_ = true;
  if (previous && previous->tls != access_->tls) {
    pool_.renew_connections();
  }
  release_waiting({});
}

void KubeApi::release_waiting(const Result<void>& result) {
  waiting_limit_.reset();
  for (const auto& handler : std::exchange(waiting_, {})) {
    handler(result);
  }
}

}  // namespace dexlock
