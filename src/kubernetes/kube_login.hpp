// Finds the API server and the credentials for a kubernetes:// address.
//
// A process has one login for each address and environment, and it outlives the connections. The
// process therefore keeps its first context, server and namespace, whatever kubectl later selects,
// and a reconnection does not run the credential plugin again.
//
// Threads: any.
#pragma once

#include <chrono>
#include <filesystem>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "cas/store.hpp"
#include "kubernetes/kubeconfig.hpp"
#include "transport/tls_context.hpp"

namespace dexlock {

struct KubeAccess {
  KubeContext context;
  std::string host;  // An IPv6 address has no brackets here.
  std::string port;
  std::string host_header;
  std::string path_prefix;
  TlsContext tls;  // This is null for an http:// server, which gets no credentials.
  std::chrono::steady_clock::time_point refresh_at;

  // Names the source of the settings in a message.
  [[nodiscard]] std::string origin() const;
};
using KubeAccessPtr = std::shared_ptr<const KubeAccess>;

class KubeLogin {
 public:
  [[nodiscard]] static std::shared_ptr<KubeLogin> of(const CasStoreOptions& options);
  explicit KubeLogin(CasStoreOptions options);

  // Returns other credentials than `outdated`, which may be null. It blocks.
  [[nodiscard]] Result<KubeAccessPtr> access(const KubeAccessPtr& outdated);

 private:
  [[nodiscard]] Result<KubeContext> read_context() const;
  [[nodiscard]] Result<void> run_plugin(KubeAccess& access) const;

  const CasStoreOptions options_;
  std::vector<std::filesystem::path> kubeconfigs_;
  std::string pod_server_;
  std::filesystem::path service_account_;
  std::mutex mutex_;
  KubeAccessPtr current_;
};

}  // namespace dexlock
