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
#include <optional>
#include <string>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/kubernetes/plugin/kube_choice.hpp"
#include "client/backends/kubernetes/plugin/kube_proxy.hpp"
#include "net/http/http_route.hpp"

namespace dexlock {

// An http:// server gets no credentials.
struct KubeAccess : HttpRoute {
  KubeContext context;
  std::chrono::steady_clock::time_point refresh_at;

  [[nodiscard]] std::string origin() const { return context.origin(); }
  [[nodiscard]] std::string route() const {
    return context.server + (proxy ? " through the proxy " + proxy->shown : "");
  }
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

  // A server that is starting or stopping can reject good credentials. If they have worked in this
  // process, rejections therefore count as temporary for a while after the first one.
  void note_accepted();
  // Returns true if this rejection counts as temporary.
  [[nodiscard]] bool note_rejected();

 private:
  using Clock = std::chrono::steady_clock;

  [[nodiscard]] Result<KubeContext> read_context();
  [[nodiscard]] Result<KubeAccessPtr> load(RunProgram run_program);
  [[nodiscard]] KubeAccessPtr successor_of(const KubeAccessPtr& outdated);

  std::mutex loading_;  // This is held while a credential plugin runs.
  KubeChoice choice_;
  std::optional<Error> failure_;
  Clock::time_point failed_at_;

  std::mutex mutex_;       // This is held only briefly.
  KubeAccessPtr current_;  // It is changed under both mutexes.
  Clock::time_point tolerates_until_ = Clock::time_point::min();
};

}  // namespace dexlock
