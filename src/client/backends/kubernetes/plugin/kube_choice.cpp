#include "client/backends/kubernetes/plugin/kube_choice.hpp"

#include <algorithm>
#include <cstddef>
#include <system_error>
#include <utility>

#include "base/try.hpp"

namespace dexlock {
namespace {

std::vector<std::filesystem::path> kubeconfig_files() {
  std::vector<std::filesystem::path> files;
  std::error_code ignored;
  const std::string list = variable_or_empty("KUBECONFIG");
  for (std::size_t from = 0, to = 0; from < list.size(); from = to + 1) {
    to = std::min(list.find(':', from), list.size());
    if (to > from) {
      files.push_back(std::filesystem::absolute(list.substr(from, to - from), ignored));
    }
  }
  const std::filesystem::path home = variable_or_empty("HOME");
  if (list.empty() && !home.empty() && std::filesystem::exists(home / ".kube/config", ignored)) {
    files.push_back(std::filesystem::absolute(home / ".kube/config", ignored));
  }
  return files;
}

struct OwnPod {
  std::string server;  // This is empty outside a pod.
  std::filesystem::path account;
  bool has_token = false;
};

OwnPod own_pod() {
  const std::string host = variable_or_empty("KUBERNETES_SERVICE_HOST");
  const std::string port = variable_or_empty("KUBERNETES_SERVICE_PORT");
  if (host.empty() || port.empty()) {
    return {};
  }
  std::error_code ignored;
  const std::string directory = variable_or_empty("DEXLOCK_SERVICE_ACCOUNT_DIR");
  const auto account = std::filesystem::absolute(
      directory.empty() ? "/var/run/secrets/kubernetes.io/serviceaccount" : directory, ignored);
  return {"https://" + (host.contains(':') ? "[" + host + "]" : host) + ":" + port, account,
          std::filesystem::exists(account / "token", ignored)};
}

std::string namespace_or_default(const std::string& name) {
  return name.empty() ? "default" : name;
}

// The error does not quote the URL, which could contain a password.
Result<KubeAddress> pinned_to(KubeAddress address, const KubeContext& context) {
  const auto server = parse_http_server(context.server);
  if (!server) {
    return fail(Errc::bad_config, "the server of " + context.origin() +
                                      " is not valid; it must be https://HOST[:PORT][/PATH]");
  }
  address.server = server->url;
  address.context = context.name;
  if (address.name_space.empty()) {
    address.name_space = namespace_or_default(context.name_space);
  }
  if (!is_namespace_name(address.name_space)) {
    return fail(Errc::bad_config, "the namespace of " + context.origin() +
                                      " is not a valid name; correct it, or write "
                                      "kubernetes://NAMESPACE");
  }
  return address;
}

// In a pod, kubectl's default is POD_NAMESPACE, or else the namespace of the service account.
Result<void> check_pod_namespace(const OwnPod& pod, const std::string& ours) {
  const std::string variable = variable_or_empty("POD_NAMESPACE");
  const std::string theirs =
      variable.empty() ? namespace_or_default(service_account_namespace(pod.account)) : variable;
  if (theirs == ours) {
    return {};
  }
  return fail(Errc::bad_config,
              "the namespace is ambiguous: kubectl uses " + theirs + " (from " +
                  (variable.empty() ? "the pod" : "POD_NAMESPACE") + "), but dex-lock 0.3.0 uses " +
                  ours +
                  "; write kubernetes://NAMESPACE with the namespace that your other clients use");
}

Result<KubeAddress> choose_service_account(const KubeAddress& address, const OwnPod& pod) {
  if (pod.server.empty()) {
    return fail(Errc::bad_config,
                "there is no service account, because KUBERNETES_SERVICE_HOST or "
                "KUBERNETES_SERVICE_PORT is not set; run in a pod and keep these variables, or "
                "name the same cluster with ?context=NAME");
  }
  TRY_ASSIGN(const KubeContext context, read_service_account(pod.account, pod.server));
  TRY_ASSIGN(KubeAddress pinned, pinned_to(address, context));
  if (address.name_space.empty()) {
    TRY(check_pod_namespace(pod, pinned.name_space));
  }
  pinned.account = pod.account;
  return pinned;
}

Result<KubeAddress> choose_context(const KubeAddress& address, const OwnPod& pod,
                                   const Kubeconfig& kubeconfig) {
  const auto context = find_kube_context(kubeconfig, address.context);
  if (!context) {
    return fail(
        Errc::bad_config,
        context.error().text + (pod.has_token ? " | if the locks are in this pod's cluster, use "
                                                "kubernetes://NAMESPACE?credentials=service-account"
                                              : ""));
  }
  TRY_ASSIGN(KubeAddress pinned, pinned_to(address, *context));
  if (pod.has_token && address.name_space.empty() && context->name_space.empty()) {
    TRY(check_pod_namespace(pod, pinned.name_space));
  }
  return pinned;
}

bool has_no_contexts(const YamlNode& root) {
  return root["current-context"].text().empty() && !root["contexts"].has_children() &&
         root.text().empty() && root.items().empty();
}

}  // namespace

Result<KubeChoice> choose_kube_cluster(const KubeAddress& address) {
  const OwnPod pod = own_pod();
  const bool may_use_pod = !pod.server.empty() && address.context.empty();
  KubeChoice choice;
  auto files = kubeconfig_files();
  if (address.wants_service_account || (files.empty() && may_use_pod)) {
    TRY_ASSIGN(choice.pinned, choose_service_account(address, pod));
    return choice;
  }
  if (files.empty()) {
    return fail(Errc::bad_config,
                "no kubeconfig was found; set KUBECONFIG or create ~/.kube/config, or run in a pod "
                "without ?context=");
  }
  const bool is_optional = may_use_pod && pod.has_token;
  TRY_ASSIGN(choice.kubeconfig, read_kubeconfig(files, is_optional));
  if (is_optional && std::ranges::all_of(choice.kubeconfig, has_no_contexts)) {
    TRY_ASSIGN(choice.pinned, choose_service_account(address, pod));
  } else {
    TRY_ASSIGN(choice.pinned, choose_context(address, pod, choice.kubeconfig));
    choice.pinned.kubeconfigs = std::move(files);
  }
  return choice;
}

}  // namespace dexlock
