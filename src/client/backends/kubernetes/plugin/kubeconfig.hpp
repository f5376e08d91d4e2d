// Reads one context from kubeconfig files, or the equivalent from a pod's service account. No error
// quotes a token or a key.
//
// Threads: any. The functions read files, so they may block.
#pragma once

#include <expected>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "client/backends/kubernetes/plugin/yaml_node.hpp"
#include "dexlock/error.hpp"
#include "net/http/login_settings.hpp"

namespace dexlock {

// A program that prints credentials.
struct KubeExec {
  std::vector<std::string> command;  // This is empty if the context has no such program.
  std::vector<std::string> settings;
  std::string api_version;
  std::string install_hint;
  bool wants_cluster = false;
};

struct KubeContext {
  std::string name;  // This is empty for a service account.
  std::string name_space;
  std::string server;
  std::string proxy_url;    // This can contain a password.
  std::string server_name;  // The certificate must have this name instead of the server's.
  std::string authority;    // This and the next two are in PEM.
  std::string certificate;
  std::string key;
  std::string token;
  KubeExec exec;

  // Names the source of the settings in a message.
  [[nodiscard]] std::string origin() const;
  // Returns the option that a suggested kubectl command needs to reach the same cluster.
  [[nodiscard]] std::string kubectl_option() const;
  // Fails if the token cannot be sent in an HTTP header.
  [[nodiscard]] Result<void> check_token() const;
};

using KubeFileLoader = std::function<LoginFile(const std::filesystem::path&)>;

// There is one root for each file. As in kubectl, the first file that defines a name wins.
using Kubeconfig = std::vector<YamlNode>;

// Missing files are skipped. At least one must exist, unless `is_optional` is set.
[[nodiscard]] Result<Kubeconfig> read_kubeconfig(const std::vector<std::filesystem::path>& files,
                                                 bool is_optional);
[[nodiscard]] std::string kubeconfig_names(const Kubeconfig& roots);

// Returns only the name, namespace and server. An empty name selects the current context.
[[nodiscard]] Result<KubeContext> find_kube_context(const Kubeconfig& roots, std::string name);
// Also reads the certificates and credentials. It accesses files only through `load`.
[[nodiscard]] Result<KubeContext> read_kube_context(const Kubeconfig& roots,
                                                    const std::string& name,
                                                    const KubeFileLoader& load = load_login_file);

// Returns an empty text if the namespace cannot be read.
[[nodiscard]] std::string service_account_namespace(const std::filesystem::path& directory);
[[nodiscard]] Result<KubeContext> read_service_account(const std::filesystem::path& directory,
                                                       std::string server);

}  // namespace dexlock
