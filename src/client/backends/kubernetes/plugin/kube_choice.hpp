// Decides which API server and namespace an address means. The result is what kubectl would use.
//
// Threads: any. It reads files and the environment, but contacts no server and runs no program.
#pragma once

#include "client/backends/kubernetes/plugin/kube_address.hpp"
#include "client/backends/kubernetes/plugin/kubeconfig.hpp"

namespace dexlock {

struct KubeChoice {
  KubeAddress pinned;
  Kubeconfig kubeconfig;  // The choice is based on these contents.
};

[[nodiscard]] Result<KubeChoice> choose_kube_cluster(const KubeAddress& address);

}  // namespace dexlock
