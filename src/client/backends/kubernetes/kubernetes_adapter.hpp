// Finds the functions of the Kubernetes adapter. Each call fails if the adapter is not installed.
//
// Threads: any.
#pragma once

#include <string>

#include "client/backends/cas/rules/store.hpp"

namespace dexlock {

[[nodiscard]] Result<CasMakeFunction> kubernetes_adapter();

// Chooses the cluster and the namespace, and returns an address that names both.
[[nodiscard]] Result<std::string> pin_kubernetes_address(const std::string& address);

}  // namespace dexlock
