// The Lease objects of a Kubernetes namespace: kubernetes://NAMESPACE.
//
// Threads: as Backend.
#pragma once

#include "client/backends/backend.hpp"

namespace dexlock {

[[nodiscard]] const Backend& kubernetes_backend();

}  // namespace dexlock
