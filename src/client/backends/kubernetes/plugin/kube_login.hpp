// Keeps the credentials for a pinned kubernetes:// address current.
//
// A process has one login for each address, and it outlives the connections, so a reconnection does
// not run the credential plugin again. A login never changes its server or its namespace.
//
// Threads: any.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <string>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/kubernetes/plugin/kube_choice.hpp"
#include "net/tls_context.hpp"

namespace dexlock {

struct KubeAccess : KubeServer {
  KubeContext context;
  TlsContext tls;  // This is null for an http:// server, which gets no credentials.
  std::chrono::steady_clock::time_point refresh_at;

  [[nodiscard]] std::string origin() const { return context.origin(); }
};
using KubeAccessPtr = std::shared_ptr<const KubeAccess>;

class KubeLogin {
 public:
  using RunProgram = decltype(CasStoreOptions::run_program);

  // Chooses the cluster and the namespace, and returns the pinned address. It blocks.
  [[nodiscard]] static Result<std::string> pin(const std::string& address);
  // If the address is not pinned, the first call of access() makes the choice.
  [[nodiscard]] static std::shared_ptr<KubeLogin> of(const std::string& address,
                                                     Kubeconfig kubeconfig = {});
  explicit KubeLogin(KubeChoice choice);

  // Returns other credentials than `outdated`, which may be null. It blocks.
  [[nodiscard]] Result<KubeAccessPtr> access(const KubeAccessPtr& outdated, RunProgram run_program);

 private:
  [[nodiscard]] Result<KubeContext> read_context();

  std::mutex mutex_;
  KubeChoice choice_;
  KubeAccessPtr current_;
};

}  // namespace dexlock
