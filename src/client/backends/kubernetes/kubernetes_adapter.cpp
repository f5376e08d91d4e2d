#include "client/backends/kubernetes/kubernetes_adapter.hpp"

#include "base/try.hpp"
#include "client/backends/cas/cas_adapter.hpp"

namespace dexlock {
namespace {

[[maybe_unused]] constexpr Plugin kKubernetesPlugin{
    .name = "kubernetes",
    .purpose = "Kubernetes",
    .remedy = "install the package dex-lock-kubernetes, or install libyaml-dev and build again"};

}  // namespace

extern "C" void dexlock_kubernetes_make(const CasStoreOptions&, const std::shared_ptr<PluginLoop>&,
                                        std::unique_ptr<CasStore>&);
extern "C" void dexlock_kubernetes_pin(const std::string&, Result<std::string>&);

Result<CasMakeFunction> kubernetes_adapter() {
#ifdef DEXLOCK_KUBERNETES_INSIDE
  return dexlock_kubernetes_make;
#else
  return load_adapter<CasMakeFunction>(kKubernetesPlugin, "dexlock_kubernetes_make");
#endif
}

Result<std::string> pin_kubernetes_address(const std::string& address) {
#ifdef DEXLOCK_KUBERNETES_INSIDE
  const auto pin = dexlock_kubernetes_pin;
#else
  TRY_ASSIGN(const auto pin, load_adapter<decltype(&dexlock_kubernetes_pin)>(
                                 kKubernetesPlugin, "dexlock_kubernetes_pin"));
#endif
  Result<std::string> pinned;
  pin(address, pinned);
  return pinned;
}

}  // namespace dexlock
